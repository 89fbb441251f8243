package data

import (
	"math"
	"math/big"
	"strconv"
	"strings"
)

// strtod parses all of text as C's function does, except for leading space and NaN, for which valid
// is false. A number outside the range of a float64 becomes an infinity or zero, and fits is false.
func strtod(text string) (f float64, valid, fits bool) {
	digits, exponent := strings.ToLower(text), "e"
	if strings.Contains(digits, "x") {
		exponent = "p"
	}
	digits, _, hasExponent := strings.Cut(digits, exponent)
	if exponent == "p" && !hasExponent { // only Go requires it
		text += "p0"
	}
	f, err := strconv.ParseFloat(text, 64)
	if err != nil && !math.IsInf(f, 0) || math.IsNaN(f) || strings.Contains(text, "_") {
		return 0, false, false
	}
	return f, true, err == nil && (f != 0 || strings.Trim(digits, "+-.0x") == "")
}

// float parses a score or a weight.
func float(text string) float64 {
	f, valid, fits := strtod(text)
	if !valid || !fits {
		fail(errFloat)
	}
	return f
}

// scoreBound parses one end of a score range, which is exclusive if it starts with a parenthesis.
// Redis is more lenient here than with scores.
func scoreBound(text string) (f float64, exclusive bool) {
	text, _, _ = strings.Cut(text, "\x00")
	text, exclusive = strings.CutPrefix(text, "(")
	if text == "" {
		return 0, exclusive
	}
	f, valid, _ := strtod(strings.TrimLeft(text, " \t\n\v\f\r"))
	if !valid {
		fail(Error("ERR min or max is not a float"))
	}
	return f, exclusive
}

const (
	// longDoubleBits is the precision of C's long double on x86-64, in which INCRBYFLOAT adds.
	longDoubleBits = 64
	// longDoubleSizeMax is the length of the longest number that Redis parses as one.
	longDoubleSizeMax = 5*1024 - 1
)

// longDouble parses an operand of INCRBYFLOAT. It returns nil for an infinity.
func longDouble(text string) *big.Float {
	f, valid, fits := strtod(text)
	switch {
	case !valid || len(text) > longDoubleSizeMax:
		fail(errFloat)
	case !fits: // the exponent would determine the cost of parsing it exactly
		fail(Error("LOCKD INCRBYFLOAT supports only numbers in the range of a 64-bit float"))
	case math.IsInf(f, 0):
		return nil
	}
	exact := new(big.Rat)
	if f != 0 {
		exact.SetString(text)
	}
	return new(big.Float).SetPrec(longDoubleBits).SetRat(exact)
}

func incrbyfloat(tx *Tx, a []string) any {
	v, held := get[text](tx, a[0])
	if tx.isForeign(a[0]) {
		fail(errForeign)
	}
	if !held {
		v = "0"
	}
	sum, by := longDouble(string(v)), longDouble(a[1])
	if sum == nil || by == nil {
		fail(Error("ERR increment would produce NaN or Infinity"))
	}
	digits := strings.TrimSuffix(strings.TrimRight(sum.Add(sum, by).Text('f', 17), "0"), ".")
	if digits == "-0" {
		digits = "0"
	}
	tx.put(a[0], text(digits))
	return digits
}
