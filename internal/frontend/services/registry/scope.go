package registry

import (
	"context"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// This file keeps scopes from release 0.4.0, which would give a scoped invocation the object without the scope.

// handlerScopes fails unless the data has msg.ReaderFacts. It changes nothing, but only an update learns the format.
const handlerScopes = "scopes"

var errOldFormat = msg.Errorf(msg.CodeConflict, "a scope needs format %d of the data: upgrade all nodes first", msg.ReaderFacts)

func scopesError(t *msg.Turn) *msg.Error {
	if !t.Facts {
		return errOldFormat
	}
	return nil
}

// CheckScopes returns an error unless invocations may have a scope. After its first success it sends nothing.
func (f *Follower) CheckScopes(ctx context.Context) *msg.Error {
	if f.scoped.Load() {
		return nil
	}
	err := f.door.Do(ctx, &msg.Request{Operation: msg.OperationCall, Hidden: true, Target: invoke.Registry(), Handler: handlerScopes}).Err
	switch {
	case err == nil:
		f.scoped.Store(true)
	case err.Code == msg.CodeNotFound: // the registry is on a node of release 0.4.0, which lacks the handler
		return errOldFormat
	}
	return err
}
