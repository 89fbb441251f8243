package history

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
)

// errorsMax limits the errors that Validate lists, because a recorder bug affects every operation.
const errorsMax = 8

// Validate checks that clients could have observed the history, that it has only one meaning, and
// that no operation has a field that the checkers would ignore. Otherwise a verdict is worthless.
func (h History) Validate() error { return h.validate(nil) }

// validate is Validate for a history from a file, in which h[i] is on lines[i].
func (h History) validate(lines []int) error {
	v := validator{lines: make(map[*Op]int, len(lines))}
	for i, line := range lines {
		v.lines[&h[i]] = line
	}
	for i := range h {
		v.ops = append(v.ops, &h[i])
		if err := cmp.Or(h[i].validate(), h[i].validateLocks(), h[i].validateFields(), h[i].validateStage()); err != nil {
			v.errorf(&h[i], "%v", err)
		}
	}
	slices.SortStableFunc(v.ops, func(a, b *Op) int {
		return cmp.Or(cmp.Compare(a.Call, b.Call), cmp.Compare(a.End(), b.End()))
	})
	v.checkClients()
	if len(v.errs) == 0 {
		v.checkSessions()
		v.checkGrants()
		v.checkStages()
		v.checkZeroTokens()
		v.checkTokenOrder()
	}
	if more := len(v.errs) - errorsMax; more > 0 {
		v.errs = append(v.errs[:errorsMax], fmt.Errorf("and %d more", more))
	}
	return errors.Join(v.errs...)
}

// A validator checks how the operations of a history relate to each other.
type validator struct {
	ops   []*Op // by call time
	lines map[*Op]int
	errs  []error
}

func (v *validator) where(o *Op) string {
	if line, known := v.lines[o]; known {
		return fmt.Sprintf("line %d", line)
	}
	return fmt.Sprintf("operation %d", o.ID)
}

func (v *validator) errorf(o *Op, format string, args ...any) {
	v.errs = append(v.errs, fmt.Errorf("%s: %s", v.where(o), fmt.Sprintf(format, args...)))
}

func (v *validator) checkClients() {
	ids := make(map[int]bool, len(v.ops))
	busy := make(map[int]int64) // client -> return time of its last operation
	var sessionless *Op         // the first operation without a session
	for _, o := range v.ops {
		if ids[o.ID] {
			v.errorf(o, "the ID %d appears twice", o.ID)
		}
		ids[o.ID] = true
		if !o.IsCall() {
			continue
		}
		if until, known := busy[o.Client]; known && o.Call < until {
			v.errorf(o, "client %d still has an operation pending", o.Client)
		}
		busy[o.Client] = cmp.Or(o.Return, math.MaxInt64)
		if o.Session != 0 || o.Kind == Inspect || o.Kind == Open {
			continue
		}
		sessionless = cmp.Or(sessionless, o)
		// The two clients would count as one reentrant holder, and any lock would pass.
		if sessionless.Client != o.Client {
			v.errorf(o, `clients %d and %d have no session, or both 0: give each a "session" of its own, `+
				"such as its number", sessionless.Client, o.Client)
		}
	}
}

// checkSessions requires that the history says unambiguously when each session may end.
func (v *validator) checkSessions() {
	type event struct {
		session uint64
		kind    Kind
	}
	first := make(map[event]*Op)
	mayEnd := make(map[uint64]bool)
	for _, o := range v.ops {
		opens := o.Kind == Open && o.Status == OK
		if opens && o.TTL > 0 || o.Kind == Close || o.Kind == Ended {
			mayEnd[o.Session] = true
		}
		if !opens && o.Kind != Ended {
			continue
		}
		if other := first[event{o.Session, o.Kind}]; other != nil {
			v.errorf(o, "session %d already has an %q (%s): use each session ID once", o.Session, o.Kind, v.where(other))
		}
		first[event{o.Session, o.Kind}] = o
	}
	for _, o := range v.ops {
		if o.Code == NoSession && o.Kind != Open && !mayEnd[o.Session] {
			v.errorf(o, `nothing says when session %d may end: add an "open" with a "ttl", or an "ended"`, o.Session)
		}
	}
}

// checkZeroTokens rejects a token of 0, which the checkers read as none, after a real one for the
// same lock: it can be a counter that was reset. Only a file is checked, in which 0 is explicit.
func (v *validator) checkZeroTokens() {
	fenced := make(map[LockSpec]*Op)
	for _, o := range v.ops {
		if o.Kind != Acquire || v.lines[o] == 0 {
			continue
		}
		for i, token := range o.Tokens {
			if token != 0 {
				fenced[o.Wants[i]] = o
			} else if earlier := fenced[o.Wants[i]]; earlier != nil {
				v.errorf(o, "token 0 follows a real token (%s): omit it if there was none, or add 1 to all tokens",
					v.where(earlier))
			}
		}
	}
}

// checkTokenOrder requires one promise, so that a single line cannot weaken the checks of all.
func (v *validator) checkTokenOrder() {
	var first *Op
	for _, o := range v.ops {
		if o.Kind != Acquire || len(o.Tokens) == 0 {
			continue
		}
		first = cmp.Or(first, o)
		switch {
		case !slices.Contains([]TokenOrder{"", PerName, AcrossNames, InSequence}, o.TokenOrder):
			v.errorf(o, `unknown "token_order" %q: want %s, %s or %s`, o.TokenOrder, PerName, AcrossNames, InSequence)
		case o.TokenOrder != first.TokenOrder:
			v.errorf(o, `another acquire (%s) has another "token_order": give all the same`, v.where(first))
		}
	}
}

// validateFields rejects the fields that no check reads in an operation like o.
func (o *Op) validateFields() error {
	granted := o.Kind == Acquire && o.Status == OK
	detached := o.Kind == Detach && o.Status == OK
	hasGrant := o.Kind == Acquire || o.UsesGrant()
	hasStage := o.Kind == Acquire || o.Kind == Detach || o.Kind == Lapse || o.Kind == Finish
	for _, field := range []struct {
		name      string
		set, read bool
		advice    string
	}{
		{"name", o.Name != "", o.Kind == Inspect, `an acquire names its locks in "wants", and a release its "grant"`},
		{"wants", len(o.Wants) > 0, hasGrant || o.Kind == Finish, "set it on the acquire"},
		{"owner", o.Owner != "", hasGrant, "set it on the acquire"},
		{"grant", o.Grant != 0, hasGrant, "use a release, an extend or a loss for a single grant"},
		{"wait", o.Wait != 0, o.Kind == Acquire, "set it on the acquire"},
		{"queued", o.Queued != nil, o.Kind == Acquire, "set it on the acquire"},
		{"disconnected", o.Disconnected, o.Kind == Acquire, "set it on the acquire"},
		{"ttl", o.TTL != 0, o.Kind == Open, "set it on the open, and use one session per lock if locks have TTLs"},
		{"tokens", len(o.Tokens) > 0, granted || o.Kind == Store || detached, "set it on a successful acquire"},
		{"token_order", o.TokenOrder != "", granted && len(o.Tokens) > 0, `set it on each acquire with "tokens"`},
		{"count", o.Count != 0, granted, "set it on a successful acquire"},
		{"holders", len(o.Holders) > 0, o.Kind == Inspect && o.Status == OK, "set it on a successful inspect"},
		{"value", o.Value != "", o.Kind == Inspect || o.Kind == Store, "set it on a store or an inspect"},
		{"stage", o.Stage != 0, hasStage, "set it on the acquire"},
		{"max_hold", o.MaxHold != 0, o.Kind == Detach, "set it on a detach, or record a loss"},
		{"frees", o.Frees, o.Kind == Release || o.Kind == Loss, "set it on the release"},
		{"parks", o.Parks, o.Kind == Detach, "set it on the detach"},
		{"follows", o.Follows != 0, o.Kind == Detach, "set it on the detach"},
		{"withdrawn", o.Withdrawn, o.Kind == Lapse, "set it on a lapse"},
		{"code", o.Code != "", o.Status != OK, "use the status fail"},
	} {
		if field.set && !field.read {
			return fmt.Errorf("no check reads %q in this %s: %s", field.name, o.Kind, field.advice)
		}
	}
	return nil
}

func (o *Op) validate() error {
	switch o.Kind {
	case Open, Renew, Close, Release, Extend, Detach, Finish:
	case Loss, Ended, Lapse, Kill:
		if o.Status == Fail {
			return fmt.Errorf("%q cannot fail: use the status ok or unknown", o.Kind)
		}
	case Acquire:
		if len(o.Wants) == 0 {
			return errors.New(`acquire has no locks: set "wants", such as [{"name":"x","mode":"exclusive"}]`)
		}
		if n := len(o.Tokens); o.Status == OK && n > 0 && n != len(o.Wants) {
			return fmt.Errorf("%d tokens for %d names", n, len(o.Wants))
		}
	case Store:
		if len(o.Wants) != 1 || len(o.Tokens) != 1 {
			return errors.New(`store needs one name in "wants" and its token in "tokens"`)
		}
	case Inspect:
		if o.Name == "" {
			return errors.New(`inspect has no name: set "name"`)
		}
	default:
		return fmt.Errorf("unknown kind %q: want open, renew, close, acquire, release, extend, store, inspect, "+
			"detach, finish, lapse, loss, ended or kill", o.Kind)
	}
	if meant := strings.ReplaceAll(strings.ToLower(o.Code), "-", "_"); meant != o.Code &&
		slices.Contains(checkedCodes, meant) {
		return fmt.Errorf("code %q is not checked: use %q", o.Code, meant)
	}
	if o.Code == Abandoned && o.Kind != Acquire {
		return errors.New("only an acquire can be abandoned")
	}
	if o.TTL < 0 {
		return errors.New(`negative "ttl": omit it if the session never expires`)
	}
	switch o.Status {
	case OK, Fail:
		if o.Return == 0 {
			return fmt.Errorf("%s without a response: set \"return\", or use the status unknown", o.Status)
		}
	case Unknown:
	default:
		return fmt.Errorf("unknown status %q: want ok, fail or unknown", o.Status)
	}
	if o.Return != 0 && o.Return < o.Call {
		return errors.New("return precedes call")
	}
	return nil
}

func (o *Op) validateLocks() error {
	for i, w := range o.Wants {
		switch {
		case w.Name == "":
			return errors.New("empty name")
		case slices.ContainsFunc(o.Wants[:i], func(other LockSpec) bool { return other.Name == w.Name }):
			return fmt.Errorf(`%q appears twice in "wants"`, w.Name)
		case (w.Mode == Permits) != (w.Limit > 0):
			return errors.New(`no permits without a "limit", and no "limit" without the mode permits`)
		}
		if err := w.Mode.validate(w.Permits); err != nil {
			return err
		}
	}
	for _, h := range o.Holders {
		if err := h.Mode.validate(h.Permits); err != nil {
			return fmt.Errorf("holder: %w", err)
		}
	}
	return nil
}

func (m Mode) validate(permits uint32) error {
	switch {
	case m != Exclusive && m != Shared && m != Permits:
		return fmt.Errorf("unknown mode %q: want exclusive, shared or permits", m)
	case (m == Permits) != (permits > 0):
		return errors.New(`set "permits" with the mode permits, and with no other`)
	}
	return nil
}
