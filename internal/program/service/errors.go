package service

import (
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/schedule"
)

// Errors converts between the errors of user code and errors as data.
type Errors struct {
	Encode    func(error) *msg.Error // never returns nil
	Decode    func(*msg.Error) error // of nil: nil
	Declared  func(error) error      // the first error with a code in the tree, or nil
	InTransit func(error) bool       // that error is a client's, and no handler has given it
}

// ErrTailed is the error that a handler returns after it has used Tail.
var ErrTailed = errors.New("holdfast: the result of Tail, which its handler must return as it is")

// Kept is an error of a handler whose turn commits all the same.
type Kept struct{ Err error }

// Error implements error.
func (k *Kept) Error() string { return k.Err.Error() }

// Unwrap returns the error that was kept.
func (k *Kept) Unwrap() error { return k.Err }

// Paused is an error that names the pause before the next attempt.
type Paused struct {
	Err   error
	Pause time.Duration
}

// Error implements error.
func (p *Paused) Error() string { return ErrorText(p.Err) }

// Unwrap returns the error of the attempt.
func (p *Paused) Unwrap() error { return p.Err }

// pauseOf returns the first pause in the tree of an error, or 0.
func pauseOf(err error) time.Duration {
	if p, ok := errors.AsType[*Paused](err); ok {
		return min(p.Pause, schedule.DelayMax)
	}
	return 0
}

// ErrorText returns the text of an error, also if err is a nil pointer of a type whose
// Error method does not expect one.
func ErrorText(err error) (text string) {
	defer func() {
		if recover() != nil {
			text = fmt.Sprintf("an error of type %T that cannot be printed (a nil pointer?)", err)
		}
	}()
	return err.Error()
}

// messageOf returns the text of an error without its code.
func messageOf(err error) string {
	var e *msg.Error
	if errors.As(err, &e) {
		return e.Message
	}
	return err.Error()
}
