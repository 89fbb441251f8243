package cli

import (
	"errors"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const day = 24 * time.Hour

// A Duration is a flag value like time.Duration that also prints whole days as such. Register it
// with flags.Var((*cli.Duration)(&d), ...).
type Duration time.Duration

// ParseDuration is time.ParseDuration with an optional leading whole number of days, as in 2d or
// 1d12h. A day is always 24 hours. White space around the text is ignored.
func ParseDuration(text string) (time.Duration, error) {
	invalid := errors.New("must be a duration, such as 30s, 5m, 12h or 2d")
	text = strings.TrimSpace(text)
	parts := regexp.MustCompile(`^(\d+)d([\d.].*)?$`).FindStringSubmatch(text)
	days, rest := "0", text
	if parts != nil {
		days, rest = parts[1], "0s"+parts[2]
	}
	d, err := time.ParseDuration(rest)
	if err != nil {
		return 0, invalid
	}
	n, err := strconv.ParseInt(days, 10, 64)
	if err != nil || n > int64((math.MaxInt64-max(d, 0))/day) {
		return 0, invalid
	}
	return time.Duration(n)*day + d, nil
}

// Set implements pflag.Value.
func (d *Duration) Set(text string) error {
	parsed, err := ParseDuration(text)
	if err == nil {
		*d = Duration(parsed)
	}
	return err
}

// String formats the duration so that Set accepts it. pflag omits a default of "0" from the help.
func (d *Duration) String() string {
	switch v := time.Duration(*d); {
	case v == 0:
		return "0"
	case v > 0 && v%day == 0:
		return strconv.FormatInt(int64(v/day), 10) + "d"
	default:
		return v.String()
	}
}

// Type implements pflag.Value.
func (d *Duration) Type() string { return "duration" }
