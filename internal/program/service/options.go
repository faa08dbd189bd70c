package service

import "time"

// Options are the implementation side of a kind. Pointers to states have the type
// of the kind's state. Functions may be nil.
type Options struct {
	Kind          *Kind
	At            string
	Strict        bool
	IdleTTL       time.Duration
	StateBytesMax int
	Version       int
	Initial       func(key string, state any)
	Create        func(r *Run) (state any, err error)
	Migrate       func(version int, stored []byte, state any) error
	MigrateEntry  func(version int, field string, entry []byte) (any, error)
	Activate      func(state any) error
}

// AddTo implements Part.
func (o *Options) AddTo(a *App) { a.options = appendNew(a.options, o) }

func (o *Options) migrates() bool { return o.Migrate != nil || o.MigrateEntry != nil }
