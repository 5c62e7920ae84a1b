// Counts through a Sentinel client. See sentinel.test.ts.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
)

func main() {
	key, nodes := os.Args[1], []string{}
	for _, port := range os.Args[2:] {
		nodes = append(nodes, "localhost:"+port)
	}
	db := redis.NewFailoverClient(&redis.FailoverOptions{SentinelAddrs: nodes, MasterName: "insi-cluster", Password: key, SentinelPassword: key})
	for ctx := context.Background(); ; time.Sleep(200 * time.Millisecond) {
		if wrote, err := db.Incr(ctx, "go-redis").Result(); err != nil {
			fmt.Println("go-redis:", err)
		} else if read, err := db.Get(ctx, "go-redis").Result(); err != nil {
			fmt.Println("go-redis:", err)
		} else {
			fmt.Printf("go-redis wrote %d read %s;\n", wrote, read)
		}
	}
}
