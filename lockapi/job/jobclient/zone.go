package jobclient

import (
	"os"
	"strings"
	"time"
)

// ZoneOf returns the zone in an expression's CRON_TZ= or TZ= prefix, or otherwise the given one.
func ZoneOf(expression, given string) string {
	for _, word := range strings.Fields(expression) {
		name, isPrefix := strings.CutPrefix(strings.TrimPrefix(word, "CRON_"), "TZ=")
		if !isPrefix {
			break
		}
		given = name
	}
	return given
}

// LocalZone returns the IANA name of this process's time zone, or "" if it cannot tell.
func LocalZone() string {
	link, _ := os.Readlink("/etc/localtime")
	file, _ := os.ReadFile("/etc/timezone")
	return nameOf(time.Local, time.Local.String(), link, strings.TrimSpace(string(file)), "UTC")
}

// nameOf returns the first name or path of a zone that behaves like local. None can be trusted: a
// container that mounts its host's /etc/localtime still has the image's link and /etc/timezone.
func nameOf(local *time.Location, candidates ...string) string {
	for _, name := range candidates {
		if _, below, isPath := strings.Cut(name, "zoneinfo/"); isPath {
			name = strings.TrimPrefix(below, "posix/")
		}
		if name == "Etc/UTC" {
			name = "UTC" // such a mount replaces the file of the former
		}
		if zone, err := time.LoadLocation(name); err == nil && name != "" && name != "Local" && SameOffsets(zone, local) {
			return name
		}
	}
	return ""
}

// SameOffsets reports whether two zones agree in each week of the coming year.
func SameOffsets(a, b *time.Location) bool {
	now := time.Now().UTC()
	for week := range 53 {
		t := now.AddDate(0, 0, 7*week)
		_, inA := t.In(a).Zone()
		_, inB := t.In(b).Zone()
		if inA != inB {
			return false
		}
	}
	return true
}
