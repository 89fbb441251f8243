//go:build external

package datatest

import (
	"errors"

	"github.com/redis/go-redis/v9"
)

// Result converts a go-redis result to the form that Plain returns.
func Result(c *redis.Cmd) any {
	reply, err := c.Result()
	switch {
	case errors.Is(err, redis.Nil):
		return nil
	case err != nil:
		return failure(err.Error())
	}
	if all, is := reply.([]any); is {
		for i, each := range all {
			if err, is := each.(error); is {
				all[i] = failure(err.Error())
			}
		}
	}
	return reply
}
