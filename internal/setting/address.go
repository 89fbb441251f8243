package setting

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

var errNoPort = errors.New("it has no port")

// List returns the items of a list with commas, without the white space around them.
func List(text string) []string { return Trim(strings.Split(text, ",")) }

// Trim returns a copy of a list of addresses, without the white space around each.
func Trim(items []string) (trimmed []string) {
	for _, item := range items {
		trimmed = append(trimmed, strings.TrimSpace(item))
	}
	return trimmed
}

// CheckEndpoints returns an error unless every item is HOST:PORT. It gives the item's position.
func CheckEndpoints(items []string) error {
	for i, item := range items {
		if err := checkEndpoint(item); err != nil {
			return fmt.Errorf("endpoint %d of %d is not HOST:PORT: %w", i+1, len(items), err)
		}
	}
	return nil
}

// CheckHosts is CheckEndpoints for a URL, in which a host can omit its port along with the colon.
func CheckHosts(items []string) error {
	for i, item := range items {
		if err := checkEndpoint(item); err != nil && !errors.Is(err, errNoPort) {
			return fmt.Errorf("host %d of %d is not HOST:PORT: %w", i+1, len(items), err)
		}
	}
	return nil
}

func checkEndpoint(text string) error {
	host, port, hasPort := text, "", false
	if colon := strings.LastIndexByte(text, ':'); colon > strings.LastIndexByte(text, ']') {
		host, port, hasPort = text[:colon], text[colon+1:], true
	}
	number, err := strconv.ParseUint(port, 10, 16)
	switch {
	case host == "", hasPort && port == "":
		return errors.New("its host or its port is empty: check for an unset variable or a stray comma")
	case !isHost(host):
		return errors.New("a host is a name, an IPv4 address, or an IPv6 address in brackets, and commas separate them")
	case !hasPort:
		return errNoPort
	case err != nil || number == 0 || len(port) > len("65535"):
		return errors.New("a port is a number from 1 to 65535")
	}
	return nil
}

func isHost(text string) bool {
	const inName = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-"
	if len(text) > len("[]") && text[0] == '[' && text[len(text)-1] == ']' {
		return strings.Trim(text[1:len(text)-1], inName+":%") == ""
	}
	return strings.Trim(text, inName) == ""
}
