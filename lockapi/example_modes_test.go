package lockapi_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockd-io/lockd/lockapi"
)

// Readers share a lock that a writer holds alone.
func ExampleRWMutex() {
	ctx := context.Background()
	client := open()
	defer client.Close(ctx)

	rates := client.RWMutex("rates")
	one, _ := rates.RAcquire(ctx)
	two, _ := rates.RAcquire(ctx)
	_, err := rates.TryAcquire(ctx)
	fmt.Println(one.Valid(), two.Valid(), errors.Is(err, lockapi.ErrNotAcquired))
	_ = one.Release(ctx)
	_ = two.Release(ctx)
	writer, _ := rates.Acquire(ctx)
	fmt.Println(writer.Token > two.Token, writer.Release(ctx))
	// Output:
	// true true true
	// true <nil>
}

// Jobs share eight GPUs.
func ExampleSemaphore() {
	ctx := context.Background()
	client := open()
	defer client.Close(ctx)

	cards := client.Semaphore("cards", 8)
	mine, _ := cards.Acquire(ctx, 6)
	_, err := cards.TryAcquire(ctx, 3)
	fmt.Println(errors.Is(err, lockapi.ErrNotAcquired))
	_ = mine.Release(ctx)
	// Output:
	// true
}

// A reader finds that something must change, and upgrades. What it has read is still current.
func ExampleGrant_Upgrade() {
	ctx := context.Background()
	client := open()
	defer client.Close(ctx)

	reads, _ := client.RWMutex("settings").RAcquire(ctx)
	writes, err := reads.Upgrade(ctx)
	if errors.Is(err, lockapi.ErrDeadlock) { // another reader is already waiting to upgrade
		_ = reads.Release(ctx)
		return
	}
	fmt.Println(writes.Token > reads.Token)
	reads, _ = writes.Downgrade(ctx) // admits other readers, but no writer until this one is done
	fmt.Println(reads.Release(ctx))
	// Output:
	// true
	// <nil>
}

// Any of the printers will do.
func ExampleAll_WithNeed() {
	ctx := context.Background()
	client := open()
	defer client.Close(ctx)

	printers := client.All(lockapi.Exclusive("printer/1"), lockapi.Exclusive("printer/2")).WithNeed(1)
	one, _ := printers.Acquire(ctx)
	other, _ := printers.Acquire(ctx)
	fmt.Println(one.Name, other.Name)
	// Output:
	// printer/1 printer/2
}

// A transfer locks both accounts or neither, so it cannot deadlock with a transfer in the other
// direction.
func ExampleClient_All() {
	ctx := context.Background()
	client := open()
	defer client.Close(ctx)

	transfer := client.All(
		lockapi.Exclusive("account/7"),
		lockapi.Exclusive("account/3"),
		lockapi.Shared("rates"),
		lockapi.Permits("transfers", 1, 100),
	)
	grant, err := transfer.Acquire(ctx)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer grant.Release(ctx)
	for _, held := range grant.Held() {
		fmt.Println(held.Name, held.Token == grant.TokenOf(held.Name))
	}
	// Output:
	// account/7 true
	// account/3 true
	// rates true
	// transfers true
}
