package data

// Status is a simple string reply such as OK, which clients distinguish from a bulk string.
type Status string

// Error is an error reply. Its first word is the error code.
type Error string

func (e Error) Error() string { return string(e) }

// Map is a reply of alternating keys and values: a map in RESP3, and a flat array in RESP2.
type Map []any

const ok = Status("OK")

// boolean returns the reply 1 or 0.
func boolean(yes bool) any {
	if yes {
		return int64(1)
	}
	return int64(0)
}

func count(n int) any { return int64(n) }

// stringArray returns an array reply of strings.
func stringArray(all []string) []any {
	reply := make([]any, len(all))
	for i, arg := range all {
		reply[i] = arg
	}
	return reply
}

// orNull returns s if it exists, and null otherwise.
func orNull(s string, exists bool) any {
	if !exists {
		return nil
	}
	return s
}
