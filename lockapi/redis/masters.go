package redis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm"
)

const (
	// patience is how long the other servers may take after a majority has answered. It is less than a session's spare time,
	// however short its TTL. A request that is given up may still be done, and leave a key on that server until its life ends.
	patience = 50 * time.Millisecond
	// triesMax is for clients that ask several servers at the same time, and each get some of them, but nobody gets a majority.
	triesMax = 4
	// triesPause is the longest pause before the next try.
	triesPause = 30 * time.Millisecond
)

// masters are independent Redis servers. Whoever has a name on a majority of them, holds it. One server is a majority
// of one.
type masters []*server

func (m masters) majority() int { return len(m)/2 + 1 }

// acquire takes all that is wanted for the life, or nothing. The error means that this is not known. One server
// that is busy has who wait in its queue; several have no queues, since each could hand a name over to somebody else.
//
// If several servers refuse an id, it must not be used again: one of them may get its release late, long after the others, and
// would delete the key of a later acquire.
func (m masters) acquire(ctx context.Context, id string, wants []fsm.LockSpec, life time.Duration, who string) (t taking, err error) {
	if len(m) == 1 {
		return m.take(ctx, id, wants, life, 0, who)
	}
	t, err = m.take(ctx, id, wants, life, 0, "")
	if err == nil && t.refusal.Status == 0 {
		// Each server has chosen other tokens. All get the greatest, so that a majority knows it, and the tokens of the
		// next holder, who needs one of these servers, are greater.
		t, err = m.take(ctx, id, wants, life, slices.Max(t.tokens), "")
	}
	if err != nil || t.refusal.Status == 0 {
		return t, err
	}
	var some []*hold
	for _, w := range wants {
		some = append(some, &hold{want: w, id: id})
	}
	if err := m.release(ctx, some); err != nil {
		return taking{}, err
	}
	return t, nil
}

// take asks all servers once. The tokens are the greatest that one has given.
func (m masters) take(ctx context.Context, id string, wants []fsm.LockSpec, life time.Duration, first fsm.Token, who string) (result taking, err error) {
	answers, err := ask(ctx, m, func(ctx context.Context, s *server) (taking, error) {
		return s.acquire(ctx, id, wants, life, first, who)
	})
	if err != nil {
		return result, err
	}
	given := 0
	for _, t := range answers {
		switch {
		case t.refusal.Status != 0:
			result.refusal, result.last = t.refusal, t.last
			continue
		case given == 0 || slices.Max(t.tokens) > slices.Max(result.tokens):
			result.tokens = t.tokens
		}
		given++
	}
	if given >= m.majority() {
		result.refusal = fsm.Result{}
	}
	return result, nil
}

// renew gives the holds another life, and returns those that no majority has any more.
func (m masters) renew(ctx context.Context, holds []*hold, life time.Duration) (lost []*hold, err error) {
	answers, err := ask(ctx, m, func(ctx context.Context, s *server) ([]*hold, error) { return s.renew(ctx, holds, life) })
	if err != nil {
		return nil, err
	}
	missing := make(map[*hold]int)
	for _, some := range answers {
		for _, h := range some {
			missing[h]++
		}
	}
	for h, n := range missing {
		if len(answers)-n < m.majority() {
			lost = append(lost, h)
			delete(missing, h)
		}
	}
	if len(missing) > 0 {
		m.restore(ctx, answers, missing, life)
	}
	return lost, nil
}

// restore gives holds back to those servers that miss them, so that the next failure does no harm. A majority must have
// had them all the time: else they may have been somebody else's meanwhile.
func (m masters) restore(ctx context.Context, answers map[*server][]*hold, holds map[*hold]int, life time.Duration) {
	_, _ = ask(ctx, m, func(ctx context.Context, s *server) (any, error) {
		for _, h := range answers[s] {
			if holds[h] > 0 {
				if _, err := s.acquire(ctx, h.id, []fsm.LockSpec{h.want}, life, h.token, ""); err != nil {
					return nil, err
				}
			}
		}
		return nil, nil
	})
}

// release ends the holds.
func (m masters) release(ctx context.Context, holds []*hold) error {
	_, err := ask(ctx, m, func(ctx context.Context, s *server) (struct{}, error) { return struct{}{}, s.release(ctx, holds) })
	return err
}

// ask asks all servers at the same time. The error says which did not answer, if these are too many.
func ask[T any](ctx context.Context, m masters, question func(context.Context, *server) (T, error)) (map[*server]T, error) {
	if len(m) == 1 { // every lock of most users: no goroutine, whose stack would have to grow first
		value, err := question(ctx, m[0])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", m[0].label, err)
		}
		return map[*server]T{m[0]: value}, nil
	}
	type answer struct {
		of    *server
		value T
		err   error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	all := make(chan answer, len(m))
	for _, s := range m {
		go func() {
			value, err := question(ctx, s)
			all <- answer{s, value, err}
		}()
	}
	answers := make(map[*server]T)
	var failures []error
	var late <-chan time.Time
	for len(answers)+len(failures) < len(m) {
		select {
		case a := <-all:
			if a.err != nil {
				failures = append(failures, fmt.Errorf("%s: %w", a.of.label, a.err))
				continue
			}
			answers[a.of] = a.value
			if len(answers) == m.majority() {
				late = time.After(patience)
			}
		case <-late:
			return answers, nil
		}
	}
	if len(answers) < m.majority() {
		return nil, errors.Join(failures...)
	}
	return answers, nil
}
