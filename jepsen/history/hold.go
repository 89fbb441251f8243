package history

import (
	"bufio"
	"encoding/json"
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

// LoadHolds reads the output of WriteHold. It merges lines with the same client, name and token,
// and without a token, the same From. It ignores an unterminated last line, which a killed process
// can leave behind.
func LoadHolds(r io.Reader) ([]Hold, error) {
	var all []Hold
	known := make(map[Hold]int)
	in := bufio.NewReader(r)
	for n := 1; ; n++ {
		line, err := in.ReadBytes('\n')
		if err == io.EOF {
			return all, nil
		}
		if err != nil {
			return nil, err
		}
		var h Hold
		if err := decodeLine(line, &h); err != nil {
			return nil, fmt.Errorf("line %d: %w", n, err)
		}
		if i, ok := known[h.identity()]; ok {
			all[i].From = min(all[i].From, h.From)
			all[i].To = max(all[i].To, h.To)
			continue
		}
		known[h.identity()] = len(all)
		all = append(all, h)
	}
}

// identity returns what all records of one hold have in common.
func (h Hold) identity() Hold {
	h.To = 0
	if h.Token != 0 {
		h.From = 0
	}
	return h
}
