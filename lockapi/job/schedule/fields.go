package schedule

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	cron "github.com/netresearch/go-cron"
)

// fields are the parts of a cron expression.
type fields [6]string

// The indexes of fields.
const (
	seconds = iota
	minutes
	hours
	monthDays
	months
	weekdays
)

// element matches what a field can list, in canonical spelling. The parser also accepts empty
// elements, and its search is bounded only if every field has a value.
var element = regexp.MustCompile(`^((\*|\d+(-\d+)?)(/\d+)?|L(-\d+|W)?|\d+[LW]|\d+#\d)$`)

// fieldsOf accepts five fields, or six with the second first.
func fieldsOf(texts []string) (fields, bool) {
	f := fields{seconds: "0"}
	if len(texts) != len(f) && len(texts) != len(f)-1 {
		return f, false
	}
	copy(f[len(f)-len(texts):], texts)
	return f, true
}

// checkQuestionMarks refuses a ? outside the two day fields of an expression as it was given. The
// canonical form reads each as *, so AWS's daily "0 3 * * ? *" would run every hour.
func checkQuestionMarks(expression string) error {
	isZone := func(text string) bool { return strings.Contains(text, "=") }
	f, _ := fieldsOf(slices.DeleteFunc(strings.Fields(expression), isZone)) // parse reports a wrong number
	if strings.Contains(f[seconds]+f[minutes]+f[hours]+f[months], "?") {
		return errors.New("? is only for the day of the month and the weekday. Six fields begin with the second: " +
			"if yours end with the year, as on AWS, remove it, and write weekdays as names")
	}
	return nil
}

func (f fields) String() string { return strings.TrimPrefix(strings.Join(f[:], " "), "0 ") }

func (f fields) restrictsBothDays() bool { return f[monthDays] != "*" && f[weekdays] != "*" }

// isPeriodic reports whether the fields, parsed as spec, set a pace instead of times of day.
// Debian's cron only looks for a leading *, but other schedulers treat all spellings alike.
func (f fields) isPeriodic(spec *cron.SpecSchedule) bool {
	return spansField(f[minutes], spec.Minute, 59) || spansField(f[hours], spec.Hour, 23)
}

// spansField reports whether a field has every value from 0 to last, or steps through that range.
// values has a bit for each.
func spansField(text string, values uint64, last int) bool {
	all := uint64(1)<<(last+1) - 1
	span, _, hasStep := strings.Cut(text, "/")
	return values&all == all || hasStep && (span == "*" || span == "0" || span == fmt.Sprint("0-", last))
}

// parse returns the readings that match all fields. Its error is not fit for users: see explain.
func (f fields) parse(options cron.ParseOption) (*cron.SpecSchedule, error) {
	for text := range strings.SplitSeq(strings.Join(f[:], ","), ",") {
		if !element.MatchString(text) {
			return nil, errFields
		}
	}
	f[weekdays] = strings.ReplaceAll(f[weekdays], "L", "#L")
	parsed, err := cron.MustNewParser(syntax | options).WithMaxSearchYears(searchYears).Parse(strings.Join(f[:], " "))
	spec, ok := parsed.(*cron.SpecSchedule)
	if err != nil || !ok {
		return nil, errFields
	}
	spec.Location = time.UTC
	return spec, nil
}

// explain names the first element that parse rejects.
func (f fields) explain() error {
	names := fields{"second", "minute", "hour", "day of the month", "month", "weekday"}
	values := fields{
		"0 to 59", "0 to 59", "0 to 23", "1 to 31, L or 15W", "1 to 12 or a name", "0 to 7, a name, 5L or 5#2",
	}
	for i := range f {
		for text := range strings.SplitSeq(f[i], ",") {
			if strings.Contains(text, "~") {
				return fmt.Errorf("invalid %s %.20q: cronie draws another value for ~ on each host, but all must agree "+
					"on a slot: give the range's first value, and a window that covers the range", names[i], text)
			}
			alone := fields{"*", "*", "*", "*", "*", "*"}
			alone[i] = text
			if _, err := alone.parse(0); err != nil {
				return fmt.Errorf("invalid %s %.20q: use %s, or a list, range or step such as 1,3 or 1-5 or */2",
					names[i], text, values[i])
			}
		}
	}
	return errFields
}
