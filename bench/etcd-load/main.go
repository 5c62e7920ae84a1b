// Sends puts or linearizable gets to etcd over gRPC, and prints the operations per second.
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
	together := flag.Int("together", 1, "operations in each request, as a transaction")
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
	if *isGet {
		fill(clients[0], *keys, value)
	}
	var count atomic.Int64
	var workers sync.WaitGroup
	start := time.Now()
	for at := range *connections * *depth {
		workers.Go(func() {
			for time.Since(start) < *duration {
				operations := make([]etcd.Op, *together)
				// A transaction cannot put a key twice.
				share := *keys / *together
				for one := range operations {
					key := keyOf(one*share + rand.IntN(share))
					operations[one] = etcd.OpPut(key, value)
					if *isGet {
						operations[one] = etcd.OpGet(key)
					}
				}
				operation := operations[0]
				if *together > 1 {
					operation = etcd.OpTxn(nil, operations, nil)
				}
				if _, err := clients[at%*connections].Do(context.Background(), operation); err != nil {
					log.Fatal(err)
				}
				count.Add(int64(*together))
			}
		})
	}
	workers.Wait()
	fmt.Println(float64(count.Load()) / time.Since(start).Seconds())
}

func keyOf(number int) string {
	return fmt.Sprintf("key:%012d", number)
}

// Writes all keys, unless they exist.
func fill(client *etcd.Client, keys int, value string) {
	found, err := client.Get(context.Background(), "key:", etcd.WithPrefix(), etcd.WithCountOnly())
	for first := 0; err == nil && found.Count < int64(keys) && first < keys; first += 100 {
		var puts []etcd.Op
		for number := first; number < min(first+100, keys); number++ {
			puts = append(puts, etcd.OpPut(keyOf(number), value))
		}
		_, err = client.Txn(context.Background()).Then(puts...).Commit()
	}
	if err != nil {
		log.Fatal(err)
	}
}
