// Package token defines the fencing token, which packages lockapi and job share. Applications use
// its alias, lockapi.Token.
package token

import "strconv"

// A Token is a fencing token: see lockapi.Token.
type Token uint64

// String returns the token in decimal.
func (t Token) String() string { return strconv.FormatUint(uint64(t), 10) }
