package planner

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// cluster parses members: n1* leads, n2 is a voter, n3! is a dead voter, n4- is a non-voter.
func cluster(text string) (all Nodes) {
	for word := range strings.FieldsSeq(text) {
		id := strings.TrimRight(word, "*!-")
		all = append(all, Node{
			Ref: member.Ref{ID: id, Instance: member.Instance{Lo: 1}}, Address: id + ":1", Leader: strings.Contains(word, "*"),
			Alive: !strings.Contains(word, "!"), Voter: !strings.Contains(word, "-"),
		})
	}
	return all
}

func TestPlan(t *testing.T) {
	change := func(action admin.MemberAction, id string) admin.MemberChange {
		return admin.MemberChange{Action: action, ID: id, Address: id + ":1"}
	}
	replace := func(old, id string) admin.MemberChange {
		return admin.MemberChange{Action: admin.ReplaceMember, Old: old, ID: id, Address: id + ":1"}
	}
	for _, c := range []struct {
		now    string
		change admin.MemberChange
		want   string // the steps, or what the refusal says
	}{
		{"n1* n2 n3", change(admin.AddMember, "n4"), "join n4, catch_up n4, promote n4"},
		{"n1* n2 n3 n4-", change(admin.AddMember, "n4"), "catch_up n4, promote n4"}, // it was interrupted
		{"n1* n2 n3", admin.MemberChange{Action: admin.AddMember, ID: "n4", Address: "n4:1", NonVoter: true}, "join n4"},
		{"n1* n2 n3", change(admin.AddMember, "n2"), "already a member"},
		{"n1* n2 n3", admin.MemberChange{Action: admin.AddMember, ID: "n4", Address: "n2:1"}, "cannot share an address"},
		{"n1* n2 n3!-", admin.MemberChange{Action: admin.AddMember, ID: "n4", Address: "n3:1", NonVoter: true}, "join n4"},
		{
			"n1* n2 n3!", admin.MemberChange{Action: admin.ReplaceMember, Old: "n3", ID: "n4", Address: "n3:1"},
			"join n4, catch_up n4, remove n3, promote n4",
		},
		{"n1* n2! n3", change(admin.AddMember, "n4"), "join n4, catch_up n4, promote n4"},

		{"n1* n2 n3", change(admin.RemoveMember, "n3"), "remove n3"},
		{"n1* n2 n3", change(admin.RemoveMember, "n1"), "transfer , remove n1"},
		{"n1* n2 n3!", change(admin.RemoveMember, "n3"), "remove n3"},
		{"n1* n2 n3!", change(admin.RemoveMember, "n2"), "only 1 of 2 voters"},
		{"n1* n2 n3! n4- n5-", change(admin.RemoveMember, "n2"), "only 1 of 2 voters"},
		{"n1*", change(admin.RemoveMember, "n1"), "no other voter"},
		{"n1* n2-", change(admin.RemoveMember, "n1"), "no other voter"},
		{"n1* n2 n3", change(admin.RemoveMember, "n9"), `no member is named "n9": the members are n1, n2, n3`},

		{"n1* n2 n3", change(admin.DemoteMember, "n1"), "transfer , demote n1"},
		{"n1* n2 n3-", change(admin.DemoteMember, "n3"), "is not a voter"},
		{"n1* n2! n3", change(admin.DemoteMember, "n3"), "only 1 of 2 voters"},
		{"n1* n2 n3-", change(admin.PromoteMember, "n3"), "catch_up n3, promote n3"},
		{"n1* n2 n3", change(admin.PromoteMember, "n3"), "promote n3"},
		{"n1* n2 n3!-", change(admin.PromoteMember, "n3"), "not alive"},

		{"n1* n2 n3", change(admin.TransferLeadership, ""), "transfer "},
		{"n1* n2 n3", change(admin.TransferLeadership, "n3"), "transfer n3"},
		{"n1* n2 n3", change(admin.TransferLeadership, "n1"), "transfer n1"},
		{"n1*", change(admin.TransferLeadership, "n1"), "transfer n1"},
		{"n1* n2 n3!", change(admin.TransferLeadership, "n3"), "not alive"},
		{"n1* n2 n3-", change(admin.TransferLeadership, "n3"), "is not a voter"},

		{"n1* n2 n3!", replace("n3", "n4"), "join n4, catch_up n4, remove n3, promote n4"},
		{"n1* n2 n3! n4-", replace("n3", "n4"), "catch_up n4, remove n3, promote n4"},
		{"n1* n2 n3!", replace("n3", "n3"), "remove n3, join n3, catch_up n3, promote n3"},
		{"n1* n2 n3", replace("n3", "n3"), "is alive, so it needs no replacement"},
		{"n1* n2 n3", replace("n1", "n4"), "join n4, catch_up n4, promote n4, transfer , remove n1"},
		{"n1* n2 n3-", replace("n3", "n4"), "join n4, remove n3"},
		{"n1* n2 n3!- n4-", replace("n3", "n4"), "remove n3"}, // it was interrupted
		{"n1* n2 n3", replace("n9", "n4"), "no member is named"},
		{"n1* n2 n4-", replace("n3", "n4"), "add n4 to complete the change"}, // it was interrupted
		{"n1* n2 n3", change("dissolve", "n1"), "unknown membership change"},
	} {
		steps, err := Plan(cluster(c.now), c.change)
		var got []string
		for _, s := range steps {
			got = append(got, string(s.Action)+" "+s.ID)
		}
		switch text := strings.Join(got, ", "); {
		case err != nil && (!strings.Contains(err.Error(), c.want) || !errors.Is(err, backend.ErrRefused) &&
			!errors.Is(err, lockapi.ErrInvalid)):
			t.Errorf("%s, %+v: %v, want %s", c.now, c.change, err, c.want)
		case err == nil && text != c.want:
			t.Errorf("%s, %+v: %s, want %s", c.now, c.change, text, c.want)
		}
	}
}

// n3 is replaced by itself. A delayed duplicate of its removal applies only to the old disk.
func TestStepIsForOneDisk(t *testing.T) {
	now := cluster("n1* n2 n3!")
	steps, err := Plan(now, admin.MemberChange{Action: admin.ReplaceMember, Old: "n3", ID: "n3", Address: "n3:1"})
	if err != nil || steps[0].Action != Remove || steps[0].Done(now) {
		t.Fatalf("got %v, %v; want a removal that is still to be done", steps, err)
	}
	now[2].Instance, now[2].Alive = member.Instance{Lo: 2}, true
	if err := steps[0].Check(now); !steps[0].Done(now) || err == nil {
		t.Errorf("the new disk would be removed: %v", err)
	}
	for _, s := range steps[1:] {
		if s.Instance != (member.Instance{}) {
			t.Errorf("%v is for a disk that is not known yet", s)
		}
	}
}

// n1 has transferred leadership as planned, and was reelected before the next step.
func TestStepThatFindsALeader(t *testing.T) {
	for _, do := range []Action{Remove, Demote} {
		if err := (Step{Action: do, ID: "n1"}).Check(cluster("n1* n2 n3")); !errors.Is(err, backend.ErrRefused) {
			t.Errorf("%s a leader: %v", do, err)
		}
	}
}

// For any change, a majority of the voters is alive after each step if it was before.
func FuzzPlan(f *testing.F) {
	f.Add([]byte("\x00\x01\x02"), byte(5), byte(1), byte(3))
	f.Fuzz(func(t *testing.T, nodes []byte, action, id, old byte) {
		var now Nodes
		for i, bits := range nodes[:min(len(nodes), 9)] {
			name := string(rune('a' + i))
			now = append(now, Node{Ref: member.Ref{ID: name}, Address: name, Voter: bits&1 == 0, Alive: bits&2 == 0})
		}
		if len(now) == 0 {
			return
		}
		now[0].Voter, now[0].Alive, now[0].Leader = true, true, true
		if voters, alive := now.count(); alive <= voters/2 {
			return
		}
		actions := []admin.MemberAction{admin.AddMember, admin.RemoveMember, admin.PromoteMember, admin.DemoteMember,
			admin.TransferLeadership, admin.ReplaceMember}
		name := func(b byte) string { return string(rune('a' + b%12)) }
		steps, _ := Plan(now, admin.MemberChange{
			Action: actions[int(action)%len(actions)], ID: name(id), Address: name(id), Old: name(old),
		})
		for _, s := range steps {
			now = s.After(now)
			if voters, alive := now.count(); alive <= voters/2 {
				t.Fatalf("after %v, %d of %d voters are alive", s, alive, voters)
			}
		}
	})
}

// Another operator has added the node at a different address since this step was planned. Its vote
// would pass to a disk that has no record of its earlier votes.
func TestJoinDoesNotReplaceAMember(t *testing.T) {
	step := Step{Action: Join, ID: "n2", Address: "elsewhere:1"}
	if now := cluster("n1* n2 n3"); step.Done(now) || !errors.Is(step.Check(now), backend.ErrRefused) {
		t.Errorf("%v: got %v; want ErrRefused", step, step.Check(now))
	}
}

func TestMembersAreLimited(t *testing.T) {
	now := make(Nodes, member.Max)
	for _, action := range []Action{Join, Bootstrap} {
		s := Step{Action: action, ID: "n", Address: "n:1"}
		if last, extra := s.Check(now[1:]), s.Check(now); last != nil || !errors.Is(extra, backend.ErrRefused) {
			t.Errorf("%s: the last member: %v; one more: %v", action, last, extra)
		}
	}
}

// A step changes only its target, even if that is the first member.
func TestAfter(t *testing.T) {
	for _, c := range []struct {
		action    Action
		now, want string
	}{
		{Remove, "n1 n2*", "n2*"}, {Remove, "n2*", "n2*"}, {Transfer, "n1 n2*", "n1* n2"},
		{Promote, "n1- n2*", "n1 n2*"}, {Demote, "n1 n2*", "n1- n2*"}, {CatchUp, "n1 n2*", "n1 n2*"},
	} {
		if got := (Step{Action: c.action, ID: "n1"}).After(cluster(c.now)); !slices.Equal(got, cluster(c.want)) {
			t.Errorf("%s n1 in %s: got %v, want %s", c.action, c.now, got, c.want)
		}
	}
}
