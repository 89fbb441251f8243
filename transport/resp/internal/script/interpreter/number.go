package interpreter

import (
	"errors"
	"math"
	"regexp"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

const (
	// printedDigits is the precision of tostring, "..", and JSON.
	printedDigits = 14
	// argumentDigits is the precision of a command's argument. It loses nothing.
	argumentDigits = 17
)

// spaces is white space in C.
const spaces = " \t\n\v\f\r"

// formatNumber is C's %.14g or %.17g.
func (f frame) formatNumber(n float64, digits int) string {
	switch {
	case n != 0 && math.Abs(n) < 1e14 && n == math.Trunc(n): // the same digits, but faster
		return strconv.FormatInt(int64(n), 10)
	case math.IsInf(n, 1):
		return "inf"
	case math.IsInf(n, -1):
		return "-inf"
	case math.IsNaN(n): // its sign depends on the processor
		f.refuse("NaN as a string")
	}
	return strconv.FormatFloat(n, 'g', digits, 64)
}

// asNumber returns a number, or the number that a string spells.
func asNumber(v lua.LValue) (n float64, is bool) {
	switch v := v.(type) {
	case lua.LNumber:
		return float64(v), true
	case lua.LString:
		return parseNumber(strings.Trim(beforeZero(string(v)), spaces))
	}
	return 0, false
}

var (
	notANumber  = regexp.MustCompile(`^[+-]?(?i:nan)(\(\w*\))?$`)
	hexadecimal = regexp.MustCompile(`^[+-]?0[xX][[:xdigit:].]+$`)
)

// parseNumber reads a whole string as C's strtod does. Go's syntax also allows underscores, and
// has fewer forms of NaN and of hexadecimal numbers.
func parseNumber(s string) (n float64, is bool) {
	n, err := strconv.ParseFloat(s, 64)
	switch {
	case err == nil || errors.Is(err, strconv.ErrRange):
		return n, !strings.Contains(s, "_")
	case hexadecimal.MatchString(s):
		return parseNumber(s + "p0")
	}
	return math.NaN(), notANumber.MatchString(s)
}

// parseInteger reads a whole string as C's strtoul does, which wraps a negative number around.
func parseInteger(s string, base int) (n float64, is bool) {
	digits, isNegative := strings.CutPrefix(strings.ToLower(strings.Trim(s, spaces)), "-")
	if !isNegative {
		digits = strings.TrimPrefix(digits, "+")
	}
	if base == 16 {
		digits = strings.TrimPrefix(digits, "0x")
	}
	const alphabet = "0123456789abcdefghijklmnopqrstuvwxyz"
	if digits == "" || strings.Trim(digits, alphabet[:base]) != "" {
		return 0, false
	}
	u, overflow := strconv.ParseUint(digits, base, 64)
	if isNegative && overflow == nil {
		u = -u
	}
	return float64(u), true
}
