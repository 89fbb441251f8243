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
// where the value came from, such as an environment variable.
func ValueError(source string, err error) error {
	invalid, ok := errors.AsType[*pflag.InvalidValueError](err)
	if !ok {
		return err
	}
	cause := errors.Unwrap(err)
	if _, isList := errors.AsType[*csv.ParseError](cause); isList {
		cause = errors.New("must be a comma-separated list")
	}
	// pflag would say that such a number must be an integer.
	_, asNumber := strconv.ParseInt(invalid.GetValue(), 0, 64)
	if errors.Is(asNumber, strconv.ErrRange) && strings.Contains(invalid.GetFlag().Value.Type(), "int") {
		cause = errors.New("the number is out of range")
	}
	return Usagef("%s %s: %w", source, invalid.GetValue(), cause)
}
