package mirror

import (
	"context"
	"errors"
	"fmt"

	"github.com/redis/go-redis/v9"
)

// A part is some of a script's keys and arguments: one name's, or those that all names share.
type part struct {
	keys      []string
	arguments []any
}

// join returns the whole call.
func (p part) join(names ...part) (all part) {
	for _, next := range append([]part{p}, names...) {
		all.keys = append(all.keys, next.keys...)
		all.arguments = append(all.arguments, next.arguments...)
	}
	return all
}

// A result is what a script did for one name.
type result struct {
	value int64
	err   error // concerns only this name; its step may be partly done
}

// runEach runs publishScript. It returns a result for each name, followed by the counter. An error
// concerns the server, and any of the steps may have been taken.
//
// The script contains a failure within a name's step. But if an ACL denies one key, Redis refuses
// the whole call before it starts. Then, unless it also refuses the call without names, each name
// gets a call of its own. That costs two more round trips, however many names are denied.
func (s *server) runEach(ctx context.Context, shared part, names []part) ([]result, error) {
	all := shared.join(names...)
	results, err := resultsOf(s.call(ctx, s.publishing, all.keys, all.arguments), len(names))
	if redis.IsPermissionError(err) {
		if err = s.call(ctx, s.publishing, shared.keys, shared.arguments).Err(); err == nil {
			results, err = s.runApart(ctx, shared, names)
		}
	}
	if err != nil && ctx.Err() == nil {
		s.contact.fail(err, failureLife)
	}
	return results, err
}

// runApart is runEach with a pipeline of one call for each name. Redis must have the script.
func (s *server) runApart(ctx context.Context, shared part, names []part) ([]result, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	pipeline := s.client.Pipeline()
	var responses []*redis.Cmd
	for _, name := range names {
		one := shared.join(name)
		responses = append(responses, s.publishing.EvalSha(ctx, pipeline, one.keys, one.arguments...))
	}
	_, _ = pipeline.Exec(ctx) // each response has its error
	var results, added []result
	for _, response := range responses {
		switch some, err := resultsOf(response, 1); {
		case redis.IsPermissionError(err):
			results = append(results, result{err: err})
		case err != nil:
			return nil, s.opened.Explain(err)
		default:
			results, added = append(results, some[0]), some[1:]
		}
	}
	return append(results, added...), nil
}

// resultsOf parses a response that must have a result for that many names.
func resultsOf(response *redis.Cmd, names int) ([]result, error) {
	values, err := response.Slice()
	if err != nil {
		return nil, err
	}
	if len(values) < names {
		return nil, fmt.Errorf("a script returned %d results for %d names", len(values), names)
	}
	results := make([]result, len(values))
	for i, value := range values {
		if number, ok := value.(int64); ok {
			results[i].value = number
		} else {
			results[i].err = errors.New(fmt.Sprint(value))
		}
	}
	return results, nil
}
