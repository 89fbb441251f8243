package schedule

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// word matches a number, a name, or a special day such as 5L.
var word = regexp.MustCompile(`[0-9A-Za-z]+`)

// canonical removes differences in spelling, so that "@daily" in a crontab and "0 0 0 * * *" in a
// program are one schedule. It accepts any text, and its result is a fixed point. That result is
// part of a command's hash, so it must never change, or depend on the host.
func canonical(given api.Schedule) api.Schedule {
	s := api.Schedule{TZ: given.TZ, Window: given.Window}
	texts := strings.Fields(given.Expression)
	for len(texts) > 0 && (strings.HasPrefix(texts[0], "CRON_TZ=") || strings.HasPrefix(texts[0], "TZ=")) {
		_, s.TZ, _ = strings.Cut(texts[0], "=")
		texts = texts[1:]
	}
	s.TZ = canonicalZone(s.TZ)
	s.Expression = canonicalName(texts)
	if f, ok := fieldsOf(strings.Fields(s.Expression)); ok && !strings.Contains(s.Expression, "=") {
		f, s.Days = f.canonical(given.Days)
		s.Expression = f.String()
	}
	if s.Expression == "" || len(s.Expression) > api.ExpressionSizeMax || len(s.TZ) > api.ZoneSizeMax {
		return given // the command must stay valid
	}
	return s
}

// canonicalName joins an expression's words, and translates those that begin with @.
func canonicalName(texts []string) string {
	if len(texts) == 2 && texts[0] == "@every" {
		if every, err := time.ParseDuration(texts[1]); err == nil {
			return "@every " + strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(every.String())
		}
	}
	expression := strings.Join(texts, " ")
	switch expression {
	case "@hourly":
		return "0 * * * *"
	case "@daily", "@midnight":
		return "0 0 * * *"
	case "@weekly":
		return "0 0 * * 0"
	case "@monthly":
		return "0 0 1 * *"
	case "@yearly", "@annually":
		return "0 0 1 1 *"
	}
	return expression
}

// canonical also returns how the day fields combine, or 0 if that makes no difference.
func (f fields) canonical(days api.Days) (fields, api.Days) {
	for i := range f {
		list := strings.Split(f[i], ",")
		for k := range list {
			list[k] = canonicalElement(i, list[k])
		}
		// Debian's cron reads only the first character: the day "3,*" restricts, but to any day.
		restricts := days == api.DaysCron && !strings.HasPrefix(list[0], "*")
		switch {
		case !slices.Contains(list, "*"):
			f[i] = canonicalList(i, list)
		case restricts && i == monthDays:
			f[i] = "1-31"
		case restricts && i == weekdays:
			f[i] = "0-6"
		default:
			f[i] = "*"
		}
	}
	switch {
	case !f.restrictsBothDays():
		return f, 0
	case days != api.DaysCron:
		return f, days
	case strings.HasPrefix(f[monthDays], "*") || strings.HasPrefix(f[weekdays], "*"):
		return f, api.DaysBoth
	}
	return f, api.DaysEither
}

func canonicalElement(field int, text string) string {
	text = word.ReplaceAllStringFunc(text, func(w string) string { return canonicalWord(field, w) })
	text = strings.ReplaceAll(text, "?", "*")
	if field == weekdays && strings.Index(text, "#L") == 1 && len(text) == len("5#L") {
		return text[:1] + "L"
	}
	if span, found := strings.CutSuffix(text, "/1"); found && !strings.Contains(span, "/") &&
		(span == "*" || strings.Contains(span, "-")) {
		return span
	}
	return text
}

// canonicalWord drops leading zeros, and turns a name, whole or of three letters, into its number.
func canonicalWord(field int, w string) string {
	suffix := strings.TrimLeft(w, "0123456789")
	if upper := strings.ToUpper(suffix); slices.Contains([]string{"", "L", "W", "LW"}, upper) {
		number := strings.TrimSuffix(w, suffix)
		for len(number) > 1 && number[0] == '0' {
			number = number[1:]
		}
		return number + upper
	}
	is := func(name string) bool { return strings.EqualFold(w, name) || strings.EqualFold(w, name[:3]) }
	for n := range 12 {
		switch {
		case field == months && is(time.Month(n+1).String()):
			return strconv.Itoa(n + 1)
		case field == weekdays && n < 7 && is(time.Weekday(n).String()):
			return strconv.Itoa(n)
		}
	}
	return w
}

// canonicalList sorts a list of numbers and ranges, and makes ranges of three or more neighbors.
func canonicalList(field int, list []string) string {
	const limit = 60 // no field has a higher value
	var has [limit + 1]bool
	for _, text := range list {
		from, to, isRange := strings.Cut(text, "-")
		if !isRange {
			to = from
		}
		low, lowErr := strconv.ParseUint(from, 10, 8)
		high, highErr := strconv.ParseUint(to, 10, 8)
		if lowErr != nil || highErr != nil || low > high || high >= limit {
			return strings.Join(list, ",")
		}
		for n := low; n <= high; n++ {
			has[n] = true
		}
	}
	if field == weekdays && has[7] {
		has[0], has[7] = true, false
	}
	var sorted []string
	for n := 0; n < limit; n++ {
		switch length := slices.Index(has[n:], false); {
		case length >= 3:
			sorted = append(sorted, strconv.Itoa(n)+"-"+strconv.Itoa(n+length-1))
			n += length
		case length > 0:
			sorted = append(sorted, strconv.Itoa(n))
		}
	}
	return strings.Join(sorted, ",")
}

// canonicalZone gives UTC one name, because hosts and languages disagree on it.
func canonicalZone(name string) string {
	switch strings.TrimPrefix(strings.ToUpper(name), "ETC/") {
	case "UTC", "UCT", "GMT", "UNIVERSAL", "ZULU":
		return "UTC"
	}
	return name
}
