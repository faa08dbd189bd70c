package server

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/frontend/services/attempt"
)

// ServicesRetry is the retry policy of handlers, for each option that they do not set themselves.
type ServicesRetry struct {
	// InitialInterval is the delay after the first failed attempt; default 500 milliseconds.
	InitialInterval time.Duration
	// MaxInterval is the longest delay; default 1 minute, or InitialInterval if that is longer.
	MaxInterval time.Duration
	// Factor multiplies the delay after each attempt. It is at least 1; default 2.
	Factor float64
	// MaxAttempts is the number of failed attempts in a row after which an invocation is paused; default 70.
	// If it is negative, there is no limit.
	MaxAttempts int
	// Kill ends the invocation after MaxAttempts, instead of pausing it.
	Kill bool
}

// set reads the text of --services-retry.
func (r *ServicesRetry) set(text string) error {
	for pair := range strings.SplitSeq(text, ",") {
		name, value, _ := strings.Cut(pair, "=")
		if err := r.setOption(strings.TrimSpace(name), strings.TrimSpace(value)); err != nil {
			return fmt.Errorf("%.100q: %w", pair, err)
		}
	}
	return nil
}

func (r *ServicesRetry) setOption(name, value string) (err error) {
	switch name {
	case "initial-interval":
		r.InitialInterval, err = parseInterval(value)
	case "max-interval":
		r.MaxInterval, err = parseInterval(value)
	case "factor":
		if r.Factor, err = strconv.ParseFloat(value, 64); err != nil || r.Factor < 1 {
			return errors.New("want a number of at least 1")
		}
	case "max-attempts":
		r.MaxAttempts, err = parseAttempts(value)
	case "on-max-attempts":
		value, err = spelling.Word(value, "pause", "kill")
		r.Kill = value == "kill"
	default:
		return errors.New("want initial-interval, max-interval, factor, max-attempts or on-max-attempts, as in max-attempts=10")
	}
	return err
}

func parseInterval(text string) (time.Duration, error) {
	interval, err := spelling.Duration(text)
	if err == nil && interval <= 0 {
		return 0, errors.New("want a positive duration")
	}
	return interval, err
}

func parseAttempts(text string) (int, error) {
	if text == "unlimited" {
		return -1, nil
	}
	count, err := strconv.Atoi(text)
	if err != nil || count < 1 {
		return 0, errors.New("want a positive number, or unlimited")
	}
	return count, nil
}

func (r ServicesRetry) validate() error {
	const name = "Config.Services.Retry (--services-retry)"
	switch {
	case r.InitialInterval < 0 || r.MaxInterval < 0:
		return fmt.Errorf("%s has the intervals %v and %v: they must not be negative", name, r.InitialInterval, r.MaxInterval)
	case r.MaxInterval != 0 && r.MaxInterval < r.InitialInterval:
		return fmt.Errorf("%s has the initial interval %v: it must not exceed the maximum of %v", name, r.InitialInterval, r.MaxInterval)
	case r.Factor != 0 && r.Factor < 1, math.IsNaN(r.Factor):
		return fmt.Errorf("%s has the factor %v: it must be at least 1", name, r.Factor)
	}
	return nil
}

func (r ServicesRetry) policy() attempt.Policy {
	attempts := uint32(math.MaxUint32)
	if r.MaxAttempts >= 0 {
		attempts = uint32(min(int64(r.MaxAttempts), math.MaxUint32))
	}
	return attempt.Policy{First: r.InitialInterval, Max: r.MaxInterval, Factor: r.Factor, AttemptsMax: attempts, Kill: r.Kill}
}
