package cli

import (
	"errors"
	"strings"
	"time"
)

// ParseUntil returns the future time that text names: the next occurrence of a time of day such as
// 16:00, or a date and time. Both are in now's time zone, unless text has an offset.
func ParseUntil(text string, now time.Time) (time.Time, error) {
	text = strings.TrimSpace(text)
	if t, err := time.Parse("15:04", text); err == nil {
		at := func(days int) time.Time {
			return time.Date(now.Year(), now.Month(), now.Day()+days, t.Hour(), t.Minute(), 0, 0, now.Location())
		}
		if today := at(0); today.After(now) {
			return today, nil
		}
		return at(1), nil
	}
	for _, layout := range []string{"2006-01-02 15:04", "2006-01-02T15:04", time.DateTime, time.RFC3339} {
		t, err := time.ParseInLocation(layout, text, now.Location())
		if err != nil {
			continue
		}
		if !t.After(now) {
			return time.Time{}, errors.New("must be in the future")
		}
		return t, nil
	}
	return time.Time{}, errors.New(`must be a time, such as 16:00, "2031-12-24 16:00" or 2031-12-24T16:00:00Z`)
}
