package interpreter

import (
	"math"
	"math/big"

	lua "github.com/yuin/gopher-lua"
)

const radiansPerDegree = float64(math.Pi) / 180

func unary(compute func(float64) float64) function {
	return func(f frame) int { return f.results(lua.LNumber(compute(f.number(1)))) }
}

// extreme returns math.max or math.min.
func extreme(replaces func(candidate, best float64) bool) function {
	return func(f frame) int {
		best := f.number(1)
		for i := 2; i <= f.GetTop(); i++ {
			if n := f.number(i); replaces(n, best) {
				best = n
			}
		}
		return f.results(lua.LNumber(best))
	}
}

func mathFmod(f frame) int { return f.results(lua.LNumber(math.Mod(f.number(1), f.number(2)))) }

func mathFrexp(f frame) int {
	fraction, exponent := math.Frexp(f.number(1))
	return f.results(lua.LNumber(fraction), lua.LNumber(exponent))
}

func mathLdexp(f frame) int { return f.results(lua.LNumber(math.Ldexp(f.number(1), f.integer(2)))) }

func mathModf(f frame) int {
	whole, fraction := math.Modf(f.number(1))
	if math.IsInf(whole, 0) { // Go's fraction is NaN
		fraction = math.Copysign(0, whole)
	}
	return f.results(lua.LNumber(whole), lua.LNumber(fraction))
}

func mathPow(f frame) int { return f.certain(power(f.number(1), f.number(2))) }

// transcendental returns a function that accepts only an argument whose result needs no rounding,
// as in log(1). Go rounds the others differently from C, and C libraries differ too.
func transcendental(compute func(float64) float64) function {
	return func(f frame) int {
		x := f.number(1)
		n := compute(x)
		return f.certain(n, (x == 0 || x == 1) && n == math.Trunc(n))
	}
}

// exactPowerOfTenMax is the highest n for which a number holds 10^n exactly.
const exactPowerOfTenMax = 22

func mathLog10(f frame) int {
	x := f.number(1)
	n := math.Round(math.Log10(x))
	return f.certain(n, n >= 0 && n <= exactPowerOfTenMax && x == math.Pow10(int(n)))
}

const (
	// exponentMax is large enough for any base of 2 or more to overflow.
	exponentMax = 1100
	// powerPrecision is the precision of intermediate results in bits.
	powerPrecision = 128
	// powerError bounds the relative error of C's pow before it rounds: 0.02 of the last bit in
	// glibc and musl.
	powerError = 0x1p-57
)

// certain returns the result of a calculation, unless it might differ from Redis's.
func (f frame) certain(n float64, isCertain bool) int {
	if !isCertain {
		f.refuse("a power, logarithm or angle whose last digit depends on the C library")
	}
	return f.results(lua.LNumber(n))
}

// power is C's pow, for whole exponents and square roots. Go's math.Pow is less accurate. Even such
// a result is uncertain if it lies so near the middle between two numbers that C libraries might
// round it either way.
func power(base, exponent float64) (n float64, isCertain bool) {
	if base == 0 || base == 1 || math.IsInf(base, 0) || math.IsNaN(base) {
		return math.Pow(base, exponent), true
	}
	exact := func(x float64) *big.Float { return big.NewFloat(x).SetPrec(powerPrecision) }
	result, square := exact(1), exact(base)
	switch {
	case exponent == 0.5 && base > 0:
		result.Sqrt(square)
	case exponent == math.Trunc(exponent) && math.Abs(exponent) <= exponentMax:
		for n := int(math.Abs(exponent)); n > 0; n /= 2 {
			if n%2 == 1 {
				result.Mul(result, square)
			}
			square.Mul(square, square)
		}
		if exponent < 0 {
			result.Quo(exact(1), result)
		}
	default:
		return 0, false
	}
	margin := exact(powerError)
	margin.Mul(margin, result)
	low, _ := exact(0).Sub(result, margin).Float64()
	high, _ := exact(0).Add(result, margin).Float64()
	return low, low == high
}
