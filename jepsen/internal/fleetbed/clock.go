//go:build linux

package fleetbed

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// No namespace shifts the wall clock, and a Go program reads it without the C library, so
// libfaketime has no effect. A wrong clock is therefore a copy of the program in which time.Now
// adds another constant to the kernel's time.

// program returns the path of a fleetreplica whose wall clock is wrong by that many years.
func (f *Fleet) program(years int) (string, error) {
	if years == 0 {
		return f.options.Program, nil
	}
	program, err := os.ReadFile(f.options.Program)
	if err != nil {
		return "", err
	}
	if err := shiftClock(program, years); err != nil {
		return "", fmt.Errorf("give a replica a wrong clock: %w", err)
	}
	path := filepath.Join(f.options.Scratch, fmt.Sprintf("fleetreplica%+d", years))
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	return path, os.WriteFile(path, program, 0o700)
}

// shiftClock changes a program in place.
func shiftClock(program []byte, years int) error {
	file, err := elf.NewFile(bytes.NewReader(program))
	if err != nil {
		return err
	}
	symbols, err := file.Symbols()
	if err != nil {
		return err
	}
	i := slices.IndexFunc(symbols, func(s elf.Symbol) bool { return s.Name == "time.Now" })
	if i < 0 {
		return errors.New("the program has no function time.Now")
	}
	section := file.Sections[symbols[i].Section]
	code := program[section.Offset+symbols[i].Value-section.Addr:][:symbols[i].Size]
	// A time.Time with a monotonic reading counts its seconds from 1885.
	sinceEpoch := func(year int) []byte {
		return binary.LittleEndian.AppendUint32(nil, uint32(-time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC).Unix()))
	}
	right := sinceEpoch(1885)
	if bytes.Count(code, right) != 1 {
		return errors.New("time.Now does not contain the constant that it has on amd64 with Go 1.27")
	}
	copy(code[bytes.Index(code, right):], sinceEpoch(1885-years))
	return nil
}
