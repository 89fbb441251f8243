package history

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// A Hold is an interval in which a client relied on a lock: from the grant's arrival until its last
// successful check, its release or the end of its lease. Times are nanoseconds on one clock.
type Hold struct {
	Client int    `json:"client"`
	Name   string `json:"name,omitempty"`  // of the lock; can be empty if there is only one
	Token  uint64 `json:"token,omitempty"` // 0 if the client gets none
	From   int64  `json:"from"`
	To     int64  `json:"to"`
}

// WriteHold writes h as one line. The same hold can be written again as it grows.
func WriteHold(w io.Writer, h Hold) error {
	line, err := json.Marshal(h)
	if err != nil {
		return err
	}
	_, err = w.Write(append(line, '\n')) // a single write, because the process might be killed
	return err
}

// LoadHolds reads and validates the output of WriteHold, skipping the same lines as Load. It merges
// lines with the same client, name and token, and without a token, the same From. Errors name the
// offending line.
func LoadHolds(r io.Reader) ([]Hold, error) {
	var all []Hold
	known := make(map[Hold]int)
	err := eachRecord(r, func(line []byte, _ int) error {
		var h Hold
		fields, err := decodeRecord(line, &h)
		if err := cmp.Or(err, h.validate(fields)); err != nil {
			return err
		}
		if len(all) > 0 && (all[0].Name == "") != (h.Name == "") {
			return errors.New(`only some holds have a "name": set it on all of them, or on none`)
		}
		if i, ok := known[h.identity()]; ok {
			all[i].From = min(all[i].From, h.From)
			all[i].To = max(all[i].To, h.To)
			return nil
		}
		known[h.identity()] = len(all)
		all = append(all, h)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return all, nil
}

// CompleteLines returns text without an unterminated last line, which a process can leave if it is
// killed, or is still writing.
func CompleteLines(text []byte) io.Reader {
	return bytes.NewReader(text[:bytes.LastIndexByte(text, '\n')+1])
}

// validate checks a hold that was decoded from fields. If no hold named its client, they would all
// count as one client's, and any overlap would pass.
func (h Hold) validate(fields ednMap) error {
	switch {
	case fields.get("client") == nil || fields.get("from") == nil || fields.get("to") == nil:
		return errors.New(`a hold needs "client", "from" and "to"`)
	case h.From < 0 || h.To < h.From:
		return fmt.Errorf(`a hold from %d to %d: want 0 <= "from" <= "to"`, h.From, h.To)
	}
	return nil
}

// identity returns what all records of one hold have in common.
func (h Hold) identity() Hold {
	h.To = 0
	if h.Token != 0 {
		h.From = 0
	}
	return h
}
