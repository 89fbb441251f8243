package wire

import (
	"google.golang.org/protobuf/proto"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/wire/lockdv1"
)

// sessionMessage converts v to a message. After pageSizeCutoff bytes it omits the rest and returns
// true; otherwise it returns more.
func sessionMessage(v *fsm.SessionView, more bool) (*lockdv1.Session, bool) {
	m := &lockdv1.Session{
		Session: uint64(v.Session), Incarnation: uint32(v.Incarnation), Seen: uint64(v.Seen), Label: v.Label,
		TtlNanos: int64(v.TTL), ExpiresNanos: int64(v.Expires),
	}
	size := 0
	for i := range v.Grants {
		if size >= pageSizeCutoff {
			return m, true
		}
		g := sessionGrant(&v.Grants[i])
		size += proto.Size(g)
		m.Grants = append(m.Grants, g)
	}
	for i := range v.Waits {
		if size >= pageSizeCutoff {
			return m, true
		}
		w := sessionWait(&v.Waits[i])
		size += proto.Size(w)
		m.Waits = append(m.Waits, w)
	}
	return m, more
}

func sessionGrant(g *fsm.GrantView) *lockdv1.SessionGrant {
	m := &lockdv1.SessionGrant{
		Grant: uint64(g.Grant), Seq: uint64(g.Seq), Owner: g.Owner, UntilNanos: int64(g.Until), SinceNanos: int64(g.Since),
		Job: g.Run.Job, Run: uint64(g.Run.Token), RunningNanos: int64(g.Run.Running),
	}
	for i := range g.Names {
		h := &g.Names[i]
		m.Names = append(m.Names, &lockdv1.Held{Want: wantMessage(&h.LockSpec), Token: uint64(h.Token)})
	}
	return m
}

func sessionWait(w *fsm.WaitView) *lockdv1.SessionWait {
	m := &lockdv1.SessionWait{
		Seq: uint64(w.Seq), Owner: w.Owner, MaxHoldNanos: int64(w.MaxHold), MinHoldNanos: int64(w.MinHold),
		WaitingNanos:  int64(w.Waiting),
		DeadlineNanos: int64(w.Deadline), Need: w.Need, Converts: uint64(w.Converts), Job: w.Job,
	}
	for i := range w.Specs {
		m.Wants = append(m.Wants, wantMessage(&w.Specs[i]))
	}
	return m
}

func wantMessage(w *fsm.LockSpec) *lockdv1.Want {
	return &lockdv1.Want{
		Name: w.Name, Kind: lockdv1.Kind(w.Kind), Mode: lockdv1.Mode(w.Mode), Permits: uint32(w.Permits),
		Limit: uint32(w.Limit),
	}
}

func sessionOf(m *lockdv1.Session) *fsm.SessionView {
	v := &fsm.SessionView{
		Session: fsm.SessionID(m.GetSession()), Incarnation: fsm.Incarnation(m.GetIncarnation()),
		Seen: fsm.EventID(m.GetSeen()), Label: m.GetLabel(),
		TTL: fsm.Duration(m.GetTtlNanos()), Expires: fsm.Duration(m.GetExpiresNanos()),
	}
	for _, g := range m.GetGrants() {
		grant := fsm.GrantView{
			Grant: fsm.GrantID(g.GetGrant()), Seq: fsm.Seq(g.GetSeq()), Owner: g.GetOwner(),
			Until: fsm.Instant(g.GetUntilNanos()),
			Since: fsm.Instant(g.GetSinceNanos()),
			Run:   fsm.RunView{Job: g.GetJob(), Token: fsm.Token(g.GetRun()), Running: fsm.Duration(g.GetRunningNanos())},
		}
		for _, h := range g.GetNames() {
			grant.Names = append(grant.Names, fsm.HeldView{LockSpec: wantOf(h.GetWant()), Token: fsm.Token(h.GetToken())})
		}
		v.Grants = append(v.Grants, grant)
	}
	for _, w := range m.GetWaits() {
		wait := fsm.WaitView{
			Seq: fsm.Seq(w.GetSeq()), Owner: w.GetOwner(), MaxHold: fsm.Duration(w.GetMaxHoldNanos()),
			MinHold: fsm.Duration(w.GetMinHoldNanos()),
			Waiting: fsm.Duration(w.GetWaitingNanos()), Deadline: fsm.Instant(w.GetDeadlineNanos()),
			Need: w.GetNeed(), Converts: fsm.GrantID(w.GetConverts()), Job: w.GetJob(),
		}
		for _, want := range w.GetWants() {
			wait.Specs = append(wait.Specs, wantOf(want))
		}
		v.Waits = append(v.Waits, wait)
	}
	return v
}

func wantOf(m *lockdv1.Want) fsm.LockSpec {
	return fsm.LockSpec{
		Name: m.GetName(), Kind: fsm.Kind(m.GetKind()), Mode: fsm.Mode(m.GetMode()),
		Permits: fsm.Permits(m.GetPermits()), Limit: fsm.Permits(m.GetLimit()),
	}
}
