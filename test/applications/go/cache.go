// Prints the value of a key whenever valkey-go has found a new one in its own cache.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/valkey-io/valkey-go"
)

func main() {
	client, err := valkey.NewClient(valkey.MustParseURL(os.Getenv("REDIS_URL")))
	if err != nil {
		panic(err)
	}
	last := ""
	for range time.Tick(20 * time.Millisecond) {
		reply := client.DoCache(context.Background(), client.B().Get().Key("price").Cache(), time.Hour)
		if value, _ := reply.ToString(); reply.IsCacheHit() && value != last {
			last = value
			fmt.Println("cached", value)
		}
	}
}
