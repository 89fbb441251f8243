package interpreter

import (
	"math"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// A directive is one conversion of C's printf, such as %-5.2f. Go's fmt counts runes, and differs
// in several flags.
type directive struct {
	flags     string
	width     int
	precision int // -1 if it has none
	verb      byte
}

const allFlags = "-+ #0"

func stringFormat(f frame) int {
	var b strings.Builder
	argument := 1
	for format := f.text(1); format != ""; {
		literal, rest, found := strings.Cut(format, "%")
		b.WriteString(literal)
		switch {
		case !found:
		case strings.HasPrefix(rest, "%"):
			b.WriteByte('%')
			rest = rest[1:]
		default:
			var d directive
			d, rest = parseDirective(rest)
			argument++
			b.WriteString(f.convert(d, argument))
		}
		format = rest
	}
	return f.results(lua.LString(b.String()))
}

// parseDirective reads what follows a percent sign. An invalid directive has no known verb.
func parseDirective(s string) (d directive, rest string) {
	rest = strings.TrimLeft(s, allFlags)
	d.flags = s[:len(s)-len(rest)]
	d.width, rest = twoDigits(rest)
	d.precision = -1
	if after, has := strings.CutPrefix(rest, "."); has {
		d.precision, rest = twoDigits(after)
	}
	if rest == "" || len(d.flags) > len(allFlags) {
		return d, ""
	}
	d.verb = rest[0]
	return d, rest[1:]
}

func twoDigits(s string) (n int, rest string) {
	for i := 0; i < 2 && s != "" && isDigit(s[0]); i++ {
		n = n*10 + int(s[0]-'0')
		s = s[1:]
	}
	return n, s
}

var quoting = strings.NewReplacer(`"`, `\"`, `\`, `\\`, "\n", "\\\n", "\r", `\r`, "\x00", `\000`)

// wholeStringMin is the length from which Lua copies a string without printf.
const wholeStringMin = 100

func (f frame) convert(d directive, argument int) string {
	switch d.verb {
	case 'd', 'i':
		n := f.truncated(argument, math.MaxInt64)
		return d.padInteger(d.sign(n < 0), strconv.FormatInt(max(n, -n), 10))
	case 'o', 'u', 'x', 'X':
		return f.convertUnsigned(d, f.number(argument))
	case 'e', 'E', 'f', 'g', 'G':
		return f.convertFloat(d, f.number(argument))
	case 'c':
		return beforeZero(d.pad(string([]byte{byte(f.integer(argument))})))
	case 'q':
		return `"` + quoting.Replace(f.text(argument)) + `"`
	case 's':
		s := f.text(argument)
		if d.precision < 0 && len(s) >= wholeStringMin {
			return s
		}
		if d.precision >= 0 {
			s = s[:min(len(s), d.precision)]
		}
		return d.pad(beforeZero(s))
	}
	f.RaiseError("invalid option to 'format'")
	return ""
}

func (f frame) convertUnsigned(d directive, n float64) string {
	if !(n > -1 && n < math.MaxUint64) { // C's result depends on the processor
		f.refuse("formatting this number as unsigned")
	}
	u := uint64(max(n, 0))
	prefix, digits := "", strconv.FormatUint(u, 10)
	switch d.verb {
	case 'o':
		digits = strconv.FormatUint(u, 8)
	case 'x', 'X':
		digits = strconv.FormatUint(u, 16)
		if d.has('#') && u != 0 {
			prefix = "0x"
		}
	}
	return d.inCase(d.padInteger(prefix, digits))
}

func (f frame) convertFloat(d directive, n float64) string {
	sign := d.sign(math.Signbit(n))
	if math.IsInf(n, 0) || math.IsNaN(n) {
		return d.inCase(d.pad(sign + f.formatNumber(math.Abs(n), printedDigits)))
	}
	if d.has('#') {
		f.refuse("the flag # for a floating-point number")
	}
	if d.precision < 0 {
		d.precision = 6
	}
	return d.padNumber(sign, strconv.FormatFloat(math.Abs(n), d.verb, d.precision, 64))
}

func (d directive) has(flag byte) bool { return strings.IndexByte(d.flags, flag) >= 0 }

func (d directive) inCase(s string) string {
	if isUpper(d.verb) {
		return strings.ToUpper(s)
	}
	return s
}

func (d directive) sign(isNegative bool) string {
	switch {
	case isNegative:
		return "-"
	case d.has('+'):
		return "+"
	case d.has(' '):
		return " "
	}
	return ""
}

// padInteger applies the precision, which is the least number of digits, and then the width.
func (d directive) padInteger(prefix, digits string) string {
	if d.precision >= 0 {
		digits = strings.TrimPrefix(digits, "0")
		digits = repeat("0", d.precision-len(digits)) + digits
	}
	if d.verb == 'o' && d.has('#') && !strings.HasPrefix(digits, "0") {
		digits = "0" + digits
	}
	if d.precision >= 0 {
		return d.pad(prefix + digits)
	}
	return d.padNumber(prefix, digits)
}

func (d directive) padNumber(prefix, digits string) string {
	if d.has('0') && !d.has('-') {
		digits = repeat("0", d.width-len(prefix)-len(digits)) + digits
	}
	return d.pad(prefix + digits)
}

func (d directive) pad(s string) string {
	if d.has('-') {
		return s + repeat(" ", d.width-len(s))
	}
	return repeat(" ", d.width-len(s)) + s
}

func repeat(s string, n int) string { return strings.Repeat(s, max(n, 0)) }
