package keyspace

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"
)

// TestQueueReads checks reads of a queue's first or last key against a naive keyspace, with large,
// small and nested folders, and keys of the same revision.
func TestQueueReads(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := New()
		n := newNaive()
		c := new(counter)
		folders := rapid.SliceOfN(rapid.SampledFrom([]string{"q/", "q/r/", "q/r/s/", "q/t", "q0", "q", "/", ""}), 1,
			4).Draw(t, "folders")
		number := rapid.IntRange(0, folderWalkMax+4)
		run := func(r *Request) {
			if got, want := s.Do(r, 0, c), n.do(r); fmt.Sprintf("%+v", got) != fmt.Sprintf("%+v", want) {
				t.Fatalf("%+v is answered\n%+v, not\n%+v", r, got, want)
			}
		}
		for range rapid.IntRange(0, 6*folderWalkMax).Draw(t, "writes") {
			folder, i := rapid.SampledFrom(folders).Draw(t, "folder"), number.Draw(t, "key")
			r := then(put(fmt.Sprint(folder, i), "v", 0), put(fmt.Sprint(folder, i+1), "w", 0))
			if rapid.IntRange(0, 5).Draw(t, "delete") == 5 {
				r = then(Op{Kind: Delete, Interval: Interval{Key: fmt.Sprint(folder, i)}})
			}
			run(r)
		}
		if err := s.Check(c.Latest()); err != nil {
			t.Fatal(err)
		}
		for range 10 {
			bound := func(label string) Revision {
				return Revision(rapid.IntRange(0, 2).Draw(t, label) * rapid.IntRange(0, int(n.latest)/2+1).Draw(t, label))
			}
			queue := rapid.SampledFrom([]Interval{{"q/", "q0"}, {"q/r/", "q/r0"}, {"/", "0"}}).Draw(t, "queue")
			run(then(Op{Kind: Get, Interval: queue, Range: Range{
				Limit: 1, Sort: FieldCreated, Order: Order(rapid.IntRange(0, 2).Draw(t, "order")),
				CreatedMin: bound("min"), CreatedMax: bound("max"),
			}}))
		}
	})
}

// TestLongQueue: the first key of a queue, and the one before another, are found without a visit to
// all of them.
func TestLongQueue(t *testing.T) {
	s, c := New(), new(counter)
	for i := range 10_000 {
		s.Do(then(put(fmt.Sprint("q/", i), "", 0)), 0, c)
	}
	for _, r := range []Range{
		{Limit: 1, Sort: FieldCreated, Order: Ascending},
		{Limit: 1, Sort: FieldCreated, Order: Descending, CreatedMax: 5000},
	} {
		read := then(Op{Kind: Get, Interval: Interval{Key: "q/", End: "q0"}, Range: r})
		s.Steps()
		a := want(t, s, c, read, OK, "")
		if steps := s.Steps(); steps > 10 || a.Results[0].Count != 10_000 || !a.Results[0].More {
			t.Errorf("%+v: %d steps, %d keys", r, steps, a.Results[0].Count)
		}
	}
}

// TestManyQueueReads: a transaction that writes may read a queue many times, and costs no more for
// that.
func TestManyQueueReads(t *testing.T) {
	s, c := New(), new(counter)
	for i := range 10_000 {
		s.Do(then(put(fmt.Sprint("q/", i), "", 0)), 0, c)
	}
	ops := []Op{put("x", "", 0)}
	for len(ops) < OpsMax {
		ops = append(ops, Op{Kind: Get, Interval: Interval{Key: "q/", End: "q0"}, Range: Range{Limit: 1, Sort: FieldCreated}})
	}
	s.Steps()
	if a := want(t, s, c, then(ops...), OK, ""); len(a.Results) != OpsMax {
		t.Errorf("%d results", len(a.Results))
	}
	if steps := s.Steps(); steps > 20*OpsMax {
		t.Errorf("%d steps", steps)
	}
}

// TestIsFirstGivesUp: IsFirst does not search a queue whose keys each have their own folder,
// because that would block Apply.
func TestIsFirstGivesUp(t *testing.T) {
	s, c := New(), new(counter)
	for i := range 200 {
		s.Do(then(put(fmt.Sprint("q/", i, "/k"), "", 0)), 0, c)
	}
	if _, first := s.IsFirst(0, Interval{Key: "q/", End: "q0"}); first {
		t.Error("it has visited more keys than it may")
	}
}
