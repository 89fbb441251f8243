package cli

import (
	"testing"
	"time"
)

func TestDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"0": 0, "0d": 0, "90m": 90 * time.Minute, "-1h": -time.Hour, "2d": 48 * time.Hour, "1d12h": 36 * time.Hour,
		"1d.5h": 24*time.Hour + 30*time.Minute, "106751d": 106751 * day,
	} {
		var d, again Duration
		if err := d.Set(text); err != nil || time.Duration(d) != want {
			t.Errorf("%q: got %v, %v; want %v", text, time.Duration(d), err, want)
		}
		if err := again.Set(d.String()); err != nil || again != d {
			t.Errorf("%q is formatted as %q, which is parsed as %v, %v", text, d.String(), time.Duration(again), err)
		}
	}
	for _, text := range []string{
		"", "d", "2", "1d2", "1d-1h", "-1d", "1.5d", "1h1d", "1d1d", "106752d", "106751d24h", "99999999999999999999d",
	} {
		if d, err := ParseDuration(text); err == nil {
			t.Errorf("%q is parsed as %v", text, d)
		}
	}
}
