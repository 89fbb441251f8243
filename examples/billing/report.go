package main

import (
	"context"
	"log"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
)

var reportSpec = job.Spec{Schedule: job.Every(10 * time.Second)}

// sendReport runs on one replica for each slot.
func sendReport(ctx context.Context, _ lockapi.Token) error {
	log.Println("sending the report for", lockapi.SlotOf(ctx).Format(time.TimeOnly))
	return nil
}
