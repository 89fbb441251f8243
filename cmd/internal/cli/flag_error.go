package cli

import (
	"encoding/csv"
	"errors"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// FlagError rewrites a pflag parse error for the user.
func FlagError(_ *cobra.Command, err error) error {
	if invalid, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		return ValueError("--"+invalid.GetFlag().Name, err)
	}
	return err
}

// ValueError rewrites an error from setting a flag to say which values the flag accepts. source is
// where the value came from, such as an environment variable. Our own flag types already say what
// they accept.
func ValueError(source string, err error) error {
	invalid, ok := errors.AsType[*pflag.InvalidValueError](err)
	if !ok {
		return err
	}
	cause := errors.Unwrap(err)
	_, isNumber := errors.AsType[*strconv.NumError](cause)
	_, isList := errors.AsType[*csv.ParseError](cause)
	switch {
	case isOutOfRange(invalid):
		cause = errors.New("the number is out of range")
	case isNumber, isList:
		cause = errors.New(accepts(invalid.GetFlag().Value.Type()))
	}
	if strings.HasPrefix(invalid.GetFlag().Value.Type(), "string") { // it could be a URL with a password
		return Usagef("%s: %w", source, cause)
	}
	return Usagef("%s %s: %w", source, invalid.GetValue(), cause)
}

// isOutOfRange reports whether the value is an integer that its flag cannot hold. pflag drops that
// cause, so this parses the value again.
func isOutOfRange(invalid *pflag.InvalidValueError) bool {
	_, err := strconv.ParseInt(strings.TrimSpace(invalid.GetValue()), 0, 64)
	return errors.Is(err, strconv.ErrRange) && strings.Contains(invalid.GetFlag().Value.Type(), "int")
}

// accepts describes the values that a pflag type accepts.
func accepts(kind string) string {
	switch {
	case kind == "bool":
		return "must be true or false"
	case kind == "stringSlice":
		return "must be a comma-separated list"
	case strings.HasPrefix(kind, "uint"):
		return "must be a non-negative integer"
	case strings.HasPrefix(kind, "int"):
		return "must be an integer"
	}
	return "must be a number"
}
