package jobs

import (
	"strings"
	"testing"
	"time"
)

func TestOtherZone(t *testing.T) {
	berlin := loadZone("Europe/Berlin")
	for _, c := range []struct {
		host     *time.Location
		variable string
		differs  bool
	}{
		{berlin, "LANG=C", false},
		{berlin, "TZ=:Europe/Berlin", false},
		{berlin, "TZ=Europe/Paris", false},
		{berlin, "CRON_TZ=", false},
		{berlin, "TZ=", true}, // which means UTC
		{berlin, "TZ=Africa/Lagos", true},
		{berlin, "CRON_TZ=UTC", true},
		{nil, "TZ=UTC0", false},
		{nil, "TZ=Etc/UTC", false},
		{nil, "TZ=CET-1CEST", true},
		{nil, "TZ=/no/such/zone", true},
	} {
		name, value, _ := strings.Cut(c.variable, "=")
		got := otherZone(c.host, func(key string) (string, bool) { return value, key == name })
		if (got == c.variable) != c.differs {
			t.Errorf("%s on a host in %v: got %q; want a difference: %t", c.variable, c.host, got, c.differs)
		}
	}
}

func TestPrefixNamesTheZone(t *testing.T) {
	t.Setenv("CRON_TZ", "Pacific/Marquesas")
	s := Schedule{Expression: "CRON_TZ=Asia/Tokyo 0 3 1-7 * mon"}
	if err := s.Check(); err != nil || s.TZ != "Asia/Tokyo" {
		t.Errorf("got the zone %q, and %v; want Asia/Tokyo", s.TZ, err)
	}
}
