// Tick is one tick of TestWeek's Go job.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/exec"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
	_ "github.com/lockd-io/lockd/lockapi/remote"
)

func main() {
	if err := tick(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func tick(ctx context.Context) error {
	window, err := time.ParseDuration(os.Getenv("WINDOW_SECONDS") + "s")
	if err != nil {
		return err
	}
	client, err := lockapi.Open(ctx, "lockd://"+os.Getenv("LOCKD_ENDPOINTS"), lockapi.Options{})
	if err != nil {
		return err
	}
	defer client.Close(ctx)
	spec := job.Spec{Schedule: os.Getenv("SCHEDULE"), TZ: "UTC", Window: window}
	_, err = client.Job("go", spec).Tick(ctx, work)
	return err
}

func work(ctx context.Context, token lockapi.Token) error {
	cmd := exec.CommandContext(ctx, "./job.sh", "go")
	cmd.Env = append(os.Environ(), fmt.Sprint("LOCKD_TOKEN=", uint64(token)))
	return cmd.Run()
}
