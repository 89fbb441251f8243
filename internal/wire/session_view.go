package wire

import (
	"google.golang.org/protobuf/proto"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wire/lockdv1"
)

// sessionMessage converts v to a message. After pageSizeCutoff bytes it omits the rest and returns
// true; otherwise it returns more.
func sessionMessage(v *api.SessionView, more bool) (*lockdv1.Session, bool) {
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

func sessionGrant(g *api.GrantView) *lockdv1.SessionGrant {
	m := &lockdv1.SessionGrant{
		Grant: uint64(g.Grant), Seq: uint64(g.Seq), Owner: g.Owner, UntilNanos: int64(g.Until), SinceNanos: int64(g.Since),
		Job: g.Run.Job, Run: uint64(g.Run.Token), RunningNanos: int64(g.Run.Running),
		SlotUnixNanos: int64(g.Run.Slot),
	}
	for i := range g.Names {
		h := &g.Names[i]
		m.Names = append(m.Names, &lockdv1.Held{Want: wantMessage(&h.LockSpec), Token: uint64(h.Token)})
	}
	return m
}

func sessionWait(w *api.WaitView) *lockdv1.SessionWait {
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

func wantMessage(w *api.LockSpec) *lockdv1.Want {
	return &lockdv1.Want{
		Name: w.Name, Kind: lockdv1.Kind(w.Kind), Mode: lockdv1.Mode(w.Mode), Permits: uint32(w.Permits),
		Limit: uint32(w.Limit),
	}
}

func sessionOf(m *lockdv1.Session) *api.SessionView {
	v := &api.SessionView{
		Session: api.SessionID(m.GetSession()), Incarnation: api.Incarnation(m.GetIncarnation()),
		Seen: api.EventID(m.GetSeen()), Label: m.GetLabel(),
		TTL: api.Duration(m.GetTtlNanos()), Expires: api.Duration(m.GetExpiresNanos()),
	}
	for _, g := range m.GetGrants() {
		grant := api.GrantView{
			Grant: api.GrantID(g.GetGrant()), Seq: api.Seq(g.GetSeq()), Owner: g.GetOwner(),
			Until: api.Instant(g.GetUntilNanos()),
			Since: api.Instant(g.GetSinceNanos()),
			Run: api.RunView{
				Job: g.GetJob(), Token: api.Token(g.GetRun()), Running: api.Duration(g.GetRunningNanos()),
				Slot: api.WallTime(g.GetSlotUnixNanos()),
			},
		}
		for _, h := range g.GetNames() {
			grant.Names = append(grant.Names, api.HeldView{LockSpec: wantOf(h.GetWant()), Token: api.Token(h.GetToken())})
		}
		v.Grants = append(v.Grants, grant)
	}
	for _, w := range m.GetWaits() {
		wait := api.WaitView{
			Seq: api.Seq(w.GetSeq()), Owner: w.GetOwner(), MaxHold: api.Duration(w.GetMaxHoldNanos()),
			MinHold: api.Duration(w.GetMinHoldNanos()),
			Waiting: api.Duration(w.GetWaitingNanos()), Deadline: api.Instant(w.GetDeadlineNanos()),
			Need: w.GetNeed(), Converts: api.GrantID(w.GetConverts()), Job: w.GetJob(),
		}
		for _, want := range w.GetWants() {
			wait.Specs = append(wait.Specs, wantOf(want))
		}
		v.Waits = append(v.Waits, wait)
	}
	return v
}

func wantOf(m *lockdv1.Want) api.LockSpec {
	return api.LockSpec{
		Name: m.GetName(), Kind: api.Kind(m.GetKind()), Mode: api.Mode(m.GetMode()),
		Permits: api.Permits(m.GetPermits()), Limit: api.Permits(m.GetLimit()),
	}
}
