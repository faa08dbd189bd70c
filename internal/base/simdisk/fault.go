package simdisk

import (
	"errors"
	"fmt"
)

// Errors of a simulated disk.
var (
	// ErrStopped means that Crash, PowerCut or StopAfter has ended the process.
	ErrStopped = errors.New("simulated process has stopped")
	// ErrLocked means that the lock is held.
	ErrLocked = errors.New("simulated lock is held")
)

// OpKind is the kind of an operation.
type OpKind uint8

// The kinds of operations.
const (
	OpOpen   OpKind = iota + 1
	OpCreate        // open with O_CREATE or O_TRUNC
	OpRead
	OpWrite
	OpSync
	OpTruncate
	OpAllocate
	OpRename
	OpRemove
	OpMakeDir
	OpSyncDir
	OpReadDir
	OpSize
	OpLock
	OpMap
	OpSyncMap
)

var opNames = [...]string{
	OpOpen: "open", OpCreate: "create", OpRead: "read", OpWrite: "write", OpSync: "sync", OpTruncate: "truncate",
	OpAllocate: "allocate", OpRename: "rename", OpRemove: "remove", OpMakeDir: "make directory",
	OpSyncDir: "sync directory", OpReadDir: "read directory", OpSize: "size", OpLock: "lock",
	OpMap: "map", OpSyncMap: "sync map",
}

// String returns the name of the kind.
func (k OpKind) String() string {
	if int(k) < len(opNames) && opNames[k] != "" {
		return opNames[k]
	}
	return fmt.Sprintf("operation %d", uint8(k))
}

// changes reports whether the operation may change the disk.
func (k OpKind) changes() bool {
	switch k {
	case OpOpen, OpRead, OpReadDir, OpSize, OpLock, OpMap:
		return false
	}
	return true
}

// Op is an operation that is about to begin.
type Op struct {
	Kind   OpKind
	Name   string
	To     string // of a rename
	Offset int64
	Bytes  int64
	// Number counts the operations that may change the disk, from 1. Other operations
	// have the number of the last one.
	Number int64
}

// String describes the operation for a trace.
func (o Op) String() string {
	switch o.Kind {
	case OpRename:
		return fmt.Sprintf("%d rename %s to %s", o.Number, o.Name, o.To)
	case OpRead, OpWrite:
		return fmt.Sprintf("%d %v %s at %d, %d bytes", o.Number, o.Kind, o.Name, o.Offset, o.Bytes)
	}
	return fmt.Sprintf("%d %v %s", o.Number, o.Kind, o.Name)
}

// Fault makes an operation fail. The zero value does not.
type Fault struct {
	// Err is the error of the operation. A failed sync makes random pages durable and
	// marks all of them as clean. A failed sync of a directory has no effect.
	Err error
	// Bytes are written or read before the operation fails.
	Bytes int64
}

// Intercept sets a function that is called before every operation; nil: none. The
// function may block, to simulate a slow disk, and may use the disk. Intercept must not
// be called while the disk is in use.
func (d *Disk) Intercept(hook func(Op) Fault) { d.hook = hook }

// StopAfter allows n more operations that may change the disk. Later ones fail with
// ErrStopped, as if the process had died. Crash and PowerCut end this state.
func (d *Disk) StopAfter(n int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.stopAt = d.operations + n
}

// Operations returns the number of operations so far that may have changed the disk.
func (d *Disk) Operations() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.operations
}

// beginOp counts an operation, and returns its fault from the hook, or ErrStopped if its
// process has ended.
func (d *Disk) beginOp(process int, op Op) (Fault, error) {
	d.mu.Lock()
	if process != d.process {
		d.mu.Unlock()
		return Fault{}, fmt.Errorf("%v %s: %w", op.Kind, op.Name, ErrStopped)
	}
	if op.Kind.changes() {
		if d.stopAt >= 0 && d.operations >= d.stopAt {
			// Later writes to mapped memory must not reach the disk.
			d.endMappings()
			d.mu.Unlock()
			return Fault{}, fmt.Errorf("%v %s: %w", op.Kind, op.Name, ErrStopped)
		}
		d.operations++
	}
	op.Number = d.operations
	hook := d.hook
	d.mu.Unlock()
	if hook == nil {
		return Fault{}, nil
	}
	return hook(op), nil
}
