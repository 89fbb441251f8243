package raftlog

import (
	"bytes"
	"errors"
	"maps"
	"path/filepath"
	"testing"
)

// Read finds the same entries as Open, even after a torn write. In a corrupt log it finds the
// entries before the corruption. It modifies nothing.
func TestReadChangesNothing(t *testing.T) {
	w, dir := writeLog(t), filepath.Join(t.TempDir(), "log")
	tail := w.files[w.tail]
	torn := bytes.Clone(tail)
	clear(torn[w.to-8:])
	early := bytes.Clone(w.files[segmentName(2)])
	early[len(early)/2] ^= 1
	for _, c := range []struct {
		name, file string
		data       []byte
		entries    int // 0: some
	}{
		{"whole", w.tail, tail, len(w.after)}, {"torn", w.tail, torn, len(w.before)},
		{"damaged", segmentName(2), early, 0}, {"without a header", segmentName(3), make([]byte, len(tail)), 0},
	} {
		w.put(t, dir, c.file, c.data)
		before := readAll(t, dir)
		l, damage := Read(dir, testMark)
		got, err := content(l)
		if err := errors.Join(err, l.Close()); err != nil {
			t.Fatalf("%s: got %v; want no error", c.name, err)
		}
		if !maps.EqualFunc(before, readAll(t, dir), bytes.Equal) {
			t.Errorf("%s: changed", c.name)
		}
		switch {
		case c.entries > 0 && (damage != nil || len(got) != c.entries):
			t.Errorf("%s: %d entries, not %d; %v", c.name, len(got), c.entries, damage)
		case c.entries == 0 && (!errors.Is(damage, ErrDamaged) || len(got) == 0 || !same(got, w.after[:len(got)])):
			t.Errorf("%s: %d entries; %v", c.name, len(got), damage)
		}
	}
}
