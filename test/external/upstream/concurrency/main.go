// Concurrency uses the locks and elections of etcd's Go client. Package test/external/etcdclients describes
// its output.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// ttl is the lifetime, in seconds, of a lock that cannot be released.
const ttl = 10

func main() {
	addresses := strings.Split(os.Args[1], ",")
	scenario := os.Args[2]
	name := os.Args[3]
	rest := os.Args[4:]
	client := must(clientv3.New(clientv3.Config{Endpoints: addresses}))
	switch scenario {
	case "count":
		count(client, name, rest[0], must(strconv.Atoi(rest[1])))
	case "hold":
		m := concurrency.NewMutex(session(client, rest[0]), name)
		check(m.Lock(context.Background()))
		fmt.Println("holds", name)
		select {}
	case "elect":
		e := concurrency.NewElection(session(client, rest[1]), name)
		check(e.Campaign(context.Background(), rest[0]))
		fmt.Println("elected", rest[0])
		select {}
	case "observe":
		e := concurrency.NewElection(session(client, "60"), name)
		for seen := range e.Observe(context.Background()) {
			fmt.Println("leader", string(seen.Kvs[0].Value))
		}
	default:
		log.Fatalf("unknown scenario %s", scenario)
	}
}

// session opens a session with a TTL in seconds.
func session(client *clientv3.Client, seconds string) *concurrency.Session {
	return must(concurrency.NewSession(client, concurrency.WithTTL(must(strconv.Atoi(seconds)))))
}

// count alternates between blocking and non-blocking locking.
func count(client *clientv3.Client, name, file string, times int) {
	done, errors := 0, 0
	for done < times {
		if err := one(client, name, file, done%2 == 1, &done); err != nil {
			fmt.Fprintln(os.Stderr, err)
			errors++
			time.Sleep(100 * time.Millisecond)
		}
	}
	fmt.Printf("done=%d errors=%d\n", done, errors)
}

func one(client *clientv3.Client, name, file string, try bool, done *int) error {
	s, err := concurrency.NewSession(client, concurrency.WithTTL(ttl))
	if err != nil {
		return err
	}
	defer s.Close() // frees the lock even if the release failed
	m := concurrency.NewMutex(s, name)
	lock := m.Lock
	if try {
		lock = m.TryLock
	}
	err = lock(context.Background())
	if err == concurrency.ErrLocked {
		time.Sleep(20 * time.Millisecond)
		return nil
	}
	if err != nil {
		return err
	}
	increment(file)
	*done++
	return m.Unlock(context.Background())
}

// increment sleeps between reading and writing, so that a second holder would be noticed.
func increment(file string) {
	number := must(strconv.Atoi(strings.TrimSpace(string(must(os.ReadFile(file))))))
	time.Sleep(time.Millisecond)
	check(os.WriteFile(file, []byte(strconv.Itoa(number+1)), 0o644))
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
