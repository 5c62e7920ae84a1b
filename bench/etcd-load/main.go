// Sends puts or linearizable gets to etcd over gRPC, and prints the requests per second.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
)

func main() {
	url := flag.String("url", "", "the leader's address")
	isGet := flag.Bool("get", false, "send gets instead of puts")
	connections := flag.Int("connections", 64, "")
	depth := flag.Int("depth", 1, "requests in progress on each connection")
	keys := flag.Int("keys", 100000, "")
	valueBytes := flag.Int("value-bytes", 100, "")
	duration := flag.Duration("duration", 4*time.Second, "")
	flag.Parse()

	clients := make([]*etcd.Client, *connections)
	for at := range clients {
		client, err := etcd.New(etcd.Config{Endpoints: []string{*url}})
		if err != nil {
			log.Fatal(err)
		}
		clients[at] = client
	}
	value := strings.Repeat("v", *valueBytes)
	var count atomic.Int64
	var workers sync.WaitGroup
	start := time.Now()
	for at := range *connections * *depth {
		workers.Go(func() {
			for time.Since(start) < *duration {
				key := fmt.Sprintf("key:%012d", rand.IntN(*keys))
				operation := etcd.OpPut(key, value)
				if *isGet {
					operation = etcd.OpGet(key)
				}
				if _, err := clients[at%*connections].Do(context.Background(), operation); err != nil {
					log.Fatal(err)
				}
				count.Add(1)
			}
		})
	}
	workers.Wait()
	fmt.Println(float64(count.Load()) / time.Since(start).Seconds())
}
