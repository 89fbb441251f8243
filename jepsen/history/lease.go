package history

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
)

// A LocalLease is an interval during which a client considered its lease on an exclusive lock
// valid: from its first to its last successful check of the grant, on the history's clock.
type LocalLease struct {
	Client int    `json:"client"`
	Token  uint64 `json:"token"`
	From   int64  `json:"from"`
	To     int64  `json:"to"`
}

// WriteLease writes b as one line. The same lease can be written again as it grows.
func WriteLease(w io.Writer, b LocalLease) error {
	line, err := json.Marshal(b)
	if err != nil {
		return err
	}
	_, err = w.Write(append(line, '\n')) // a single write, because the process might be killed
	return err
}

// LoadLeases reads the output of WriteLease and merges the lines of each lease. It ignores an
// unterminated last line, which a killed process can leave behind.
func LoadLeases(r io.Reader) ([]LocalLease, error) {
	type hold struct {
		client int
		token  uint64
	}
	var all []LocalLease
	known := make(map[hold]int)
	in := bufio.NewReader(r)
	for n := 1; ; n++ {
		line, err := in.ReadBytes('\n')
		if err == io.EOF {
			return all, nil
		}
		if err != nil {
			return nil, err
		}
		var b LocalLease
		if err := decodeLine(line, &b); err != nil {
			return nil, fmt.Errorf("line %d: %w", n, err)
		}
		at := hold{b.Client, b.Token}
		if i, ok := known[at]; ok {
			all[i].From, all[i].To = min(all[i].From, b.From), max(all[i].To, b.To)
			continue
		}
		known[at] = len(all)
		all = append(all, b)
	}
}
