// Writes through a Sentinel client, and prints the node that has answered. Its arguments are the API key and the ports.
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
		nodes = append(nodes, "127.0.0.1:"+port)
	}
	db := redis.NewFailoverClient(&redis.FailoverOptions{SentinelAddrs: nodes, MasterName: "insi", Password: key, SentinelPassword: key})
	for ctx := context.Background(); ; time.Sleep(100 * time.Millisecond) {
		if err := db.Incr(ctx, "go").Err(); err != nil {
			fmt.Println(err)
		} else {
			fmt.Println(db.Info(ctx, "server").Val())
		}
	}
}
