package redis

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/lasting"
	"github.com/lockd-io/lockd/lockapi/plumbing/redischeck"
)

const (
	// stragglerTimeout is how long to wait for the remaining servers once a quorum has responded.
	// It is less than any session's spare time. An abandoned request may still execute and leave a
	// key on that server until it expires.
	stragglerTimeout = 50 * time.Millisecond
	// attemptsMax bounds the attempts after split votes, in which no client reaches a quorum.
	attemptsMax = 4
	// attemptBackoff is the maximum backoff between these attempts.
	attemptBackoff = 30 * time.Millisecond
	// acquireTimeout is how long the two rounds of an attempt may take together.
	acquireTimeout = 2 * callTimeout
	// claimTTL is how long a server remembers which reader has a token. Two servers can choose the
	// same token for two readers. Their second rounds meet at some server, which refuses the later
	// one, even if the earlier one has released. A reader that arrives there more than twice
	// acquireTimeout later began after the other had finished, and so has a higher token.
	claimTTL = 3 * acquireTimeout
)

// masters are independent Redis servers. A client holds a name if it has the key on a quorum of
// them. A single server is its own quorum.
type masters []*server

func (m masters) quorum() int { return len(m)/2 + 1 }

// acquire takes all the names for the given TTL, or none. After an error the outcome is unknown. A
// single server enqueues the asker if a name is busy. Redlock has no queues, because each server
// could hand the name to a different waiter.
//
// An id that Redlock has refused must not be reused: its release may reach one server late and
// would delete the key of a later acquire.
func (m masters) acquire(
	ctx context.Context, id string, wants []api.LockSpec, life time.Duration, from asker, owner ownerField,
) (t acquireReply, err error) {
	if len(m) == 1 {
		t, err = m[0].acquire(ctx, id, wants, life, 0, from, owner)
		return t, m[0].labeled(err)
	}
	t, err = m.take(ctx, id, wants, life, 0, from.claim, owner)
	if t.unanimous {
		return t, nil
	}
	if err == nil && t.refusal.Status == 0 {
		// Each server chose its own tokens. Write the highest to a quorum, so that the next holder,
		// whose quorum overlaps this one, gets higher tokens.
		t, err = m.take(ctx, id, wants, life, slices.Max(t.tokens), from.claim, owner)
		t.split = true // a quorum granted the first round
	}
	if t.refusal.Status == 0 && !denied(err) {
		return t, err
	}
	// A server that lacks the holder's key grants every attempt. If it announced their releases,
	// the waiters would keep waking each other. After a split vote, they retry and poll.
	var some []*localHold
	for _, w := range wants {
		some = append(some, &localHold{want: w, id: id, silent: true})
	}
	// Even after a denial, a server with other permissions might have set the keys.
	if err := cmp.Or(err, m.release(ctx, some)); err != nil {
		return acquireReply{}, err
	}
	return t, nil
}

// denied reports whether a request was rejected before it could run: by an ACL, because the store
// has failed its check, or for a mistake that the store has reported.
func denied(err error) bool {
	return redis.HasErrorPrefix(err, "NOPERM") || errors.Is(err, redischeck.ErrRefused) || isMistake(err) && isReply(err)
}

// take sends one request to every server and returns the highest tokens.
func (m masters) take(
	ctx context.Context, id string, wants []api.LockSpec, life time.Duration, first api.Token, claim lasting.Claim,
	owner ownerField,
) (result acquireReply, err error) {
	responses, err := broadcast(ctx, m, func(ctx context.Context, s *server) (acquireReply, error) {
		return s.acquire(ctx, id, wants, life, first, asker{claim: claim}, owner)
	})
	if err != nil {
		return result, err
	}
	granted := 0
	for _, t := range responses {
		switch {
		case t.refusal.Status != 0:
			result.refusal, result.last, result.reason = t.refusal, t.last, t.reason
			continue
		case granted == 0 || slices.Max(t.tokens) > slices.Max(result.tokens):
			result.tokens = t.tokens
		}
		granted++
	}
	result.split = granted > 0
	result.unanimous = granted == 0 && len(responses) == len(m)
	if granted >= m.quorum() {
		result.refusal = api.Result{}
	}
	return result, nil
}

// mayGrant is server.mayGrant for a quorum.
func (m masters) mayGrant(ctx context.Context, name string, claim lasting.Claim) error {
	_, err := broadcast(ctx, m, func(ctx context.Context, s *server) (none struct{}, err error) {
		return none, s.mayGrant(ctx, s.prefix+name, claim)
	})
	return err
}

// renew extends the holds and returns those that are no longer on a quorum.
func (m masters) renew(ctx context.Context, holds []*localHold, life time.Duration) (lost []*localHold, err error) {
	lost, err = m.renewWithin(ctx, stragglerTimeout, holds, life)
	if len(lost) > 0 && len(m) > 1 { // a slow server might complete their quorum
		return m.renewWithin(ctx, max(stragglerTimeout, holds[0].session.spare/2), lost, life)
	}
	return lost, err
}

// renewWithin is one attempt of renew. A server that is later than grace counts as having no keys.
func (m masters) renewWithin(
	ctx context.Context, grace time.Duration, holds []*localHold, life time.Duration,
) (lost []*localHold, err error) {
	responses, err := broadcastWithin(ctx, m, func() time.Duration { return grace },
		func(ctx context.Context, s *server) ([]*localHold, error) { return s.renew(ctx, holds, life) })
	if err != nil {
		return nil, err
	}
	missing := make(map[*localHold]int)
	for _, some := range responses {
		for _, h := range some {
			missing[h]++
		}
	}
	for h, n := range missing {
		if len(responses)-n < m.quorum() {
			lost = append(lost, h)
			delete(missing, h)
		}
	}
	if len(missing) > 0 {
		m.restore(ctx, responses, missing, life)
	}
	return lost, nil
}

// restore recreates holds on the servers that lost them, so that they survive the next failure. A
// quorum must have kept them throughout; otherwise another client may have held the name in
// between.
func (m masters) restore(
	ctx context.Context, responses map[*server][]*localHold, holds map[*localHold]int, life time.Duration,
) {
	_, _ = broadcast(ctx, m, func(ctx context.Context, s *server) (any, error) {
		var missing []*localHold
		for _, h := range responses[s] {
			if holds[h] > 0 {
				missing = append(missing, h)
			}
		}
		return nil, s.restore(ctx, missing, life)
	})
}

// release ends the holds. It waits longer for a slow server on which a verdict depends.
func (m masters) release(ctx context.Context, holds []*localHold) error {
	grace := func() time.Duration {
		for _, h := range holds {
			if h.findings != nil && h.verdict() == statusUnknown {
				return max(stragglerTimeout, h.session.spare/2)
			}
		}
		return stragglerTimeout
	}
	_, err := broadcastWithin(ctx, m, grace, func(_ context.Context, s *server) (struct{}, error) {
		return struct{}{}, s.release(holds)
	})
	return err
}

// broadcast calls all servers concurrently. Without a quorum of responses, the error lists the
// servers that failed.
func broadcast[T any](
	ctx context.Context, m masters, call func(context.Context, *server) (T, error),
) (map[*server]T, error) {
	return broadcastWithin(ctx, m, func() time.Duration { return stragglerTimeout }, call)
}

// broadcastWithin is like broadcast, and waits up to grace for the servers beyond a quorum. It
// calls grace again after each further response.
func broadcastWithin[T any](
	ctx context.Context, m masters, grace func() time.Duration, call func(context.Context, *server) (T, error),
) (map[*server]T, error) {
	if len(m) == 1 { // the common case: avoid a goroutine and its stack growth
		value, err := call(ctx, m[0])
		if err != nil {
			return nil, m[0].labeled(err)
		}
		return map[*server]T{m[0]: value}, nil
	}
	type response struct {
		from  *server
		value T
		err   error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	all := make(chan response, len(m))
	for _, s := range m {
		go func() {
			value, err := call(ctx, s)
			all <- response{s, value, err}
		}()
	}
	responses := make(map[*server]T)
	var failures []error
	var late <-chan time.Time
	var reached time.Time // when a quorum had responded
	for len(responses)+len(failures) < len(m) {
		select {
		case r := <-all:
			if r.err != nil {
				failures = append(failures, r.from.labeled(r.err))
				continue
			}
			responses[r.from] = r.value
			if len(responses) == m.quorum() {
				reached = time.Now()
			}
			if len(responses) >= m.quorum() {
				late = time.After(grace() - time.Since(reached))
			}
		case <-late:
			return responses, nil
		}
	}
	if len(responses) < m.quorum() {
		return nil, m.join(failures)
	}
	return responses, nil
}

// join returns the error of servers that have left no quorum. It is a mistake only if the others
// could never form one.
func (m masters) join(failures []error) error {
	curable := slices.DeleteFunc(slices.Clone(failures), isMistake)
	if len(m)-(len(failures)-len(curable)) < m.quorum() {
		return errors.Join(failures...)
	}
	for i, err := range failures {
		if isMistake(err) {
			failures[i] = errors.New(err.Error())
		}
	}
	return errors.Join(failures...)
}
