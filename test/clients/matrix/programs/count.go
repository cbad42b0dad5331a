// go-redis, with callers that share its pool.
package main

import (
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

const callers = 8

func scan(client *redis.ClusterClient) {
	for ; ; time.Sleep(500 * time.Millisecond) {
		var lock sync.Mutex
		keys, masters := map[string]bool{}, 0
		err := client.ForEachMaster(context.Background(), func(ctx context.Context, master *redis.Client) error {
			lock.Lock()
			defer lock.Unlock()
			masters++
			found := master.Scan(ctx, 0, "stock:*", 1000).Iterator()
			for found.Next(ctx) {
				keys[found.Val()] = true
			}
			return found.Err()
		})
		if err == nil {
			fmt.Println("scanned", len(keys), masters)
		}
	}
}

func connect(kind string, name string, addresses []string) redis.Cmdable {
	if kind == "cluster" {
		client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: addresses, ReadTimeout: 4 * time.Second})
		go scan(client)
		return client
	}
	return redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName:    name,
		SentinelAddrs: addresses,
		ReadTimeout:   4 * time.Second,
		DialTimeout:   30 * time.Second,
	})
}

func main() {
	fmt.Println("version", redis.Version())
	client := connect(os.Args[1], os.Args[2], os.Args[4:])
	for first := 0; first < callers; first++ {
		go func(n int) {
			for ; ; n += callers {
				if err := client.Incr(context.Background(), fmt.Sprint(os.Args[3], n)).Err(); err != nil {
					fmt.Println("failed", n, err)
				} else {
					fmt.Println("ok", n)
				}
				time.Sleep(30 * time.Millisecond)
			}
		}(first)
	}
	select {}
}
