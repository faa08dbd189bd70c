package program

// Memory measures the memory of the process. It is safe for concurrent use.
type Memory interface {
	// LimitBytes returns the limit, or 0 if there is none. It measures nothing.
	LimitBytes() int64
	// IsShortWith reports whether memory is short, or will be with some more bytes. It may collect garbage.
	IsShortWith(comingBytes int64) bool
	// IsExhausted reports whether the process is about to run out of memory. It may collect garbage.
	IsExhausted() bool
	// Attempts counts the attempts of activities that run in the server, and the waiting ones that are about to.
	Attempts() (running, coming int)
}
