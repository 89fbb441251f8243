//go:build !linux

package main

import (
	"errors"
	"time"
)

func flockCycle(time.Duration) ([]float64, error) { return nil, errors.New("this table needs Linux") }
