package host

// KeyCheck returns ErrIncompatible for data that this process cannot decrypt. A host with several
// processes uses it before one of them becomes the writer. The writer of an epoch encrypts with one
// key, so one frame or slice stands for all that it has written.
//
// The methods are safe for concurrent use.
type KeyCheck interface {
	// Frame checks the first whole record of a frame, if it has one.
	Frame(f *Frame) error
	// Slice checks a slice of a checkpoint.
	Slice(slice []byte) error
}
