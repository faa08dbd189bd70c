package recovery

import (
	"fmt"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Follower is a Recovery that reads the log in several steps, while another node may still
// append to it and trim it.
type Follower struct {
	*Recovery
	next msg.FrameNumber // to read
	hash host.FrameHash  // of the frame before it; zero if it was not read, or the host is not shared
}

// Follow returns a Follower that begins at the frame that From returns.
func (r *Recovery) Follow(last msg.FrameNumber) (*Follower, error) {
	next, err := r.From(last)
	return &Follower{Recovery: r, next: next}, err
}

// Next returns the first frame that was not read.
func (f *Follower) Next() msg.FrameNumber { return f.next }

// ReadOn is Read for the frames that were not read yet.
func (f *Follower) ReadOn(record func(msg.Position, []byte) error, frame func(*host.Frame) error) error {
	shared := f.host.Capabilities().Shared
	return f.Read(f.next, record, func(read *host.Frame) error {
		if shared {
			if read.Number != f.next {
				return f.trimmed()
			}
			if f.hash != (host.FrameHash{}) && read.Previous != f.hash {
				return fmt.Errorf("%w: frame %d does not follow the one that was read before", host.ErrRewound, read.Number)
			}
			f.hash = read.Hash()
		}
		f.next = read.Number + 1
		return frame(read)
	})
}

// DoneAt is Done for a log that was acquired. It fails unless the frames that were read end
// with its last one.
func (f *Follower) DoneAt(last *host.Frame) ([]partition.Recovered, error) {
	switch read := f.next - 1; {
	case !f.host.Capabilities().Shared:
	case last.Number > read:
		return nil, f.trimmed()
	case last.Number < read, f.hash != (host.FrameHash{}) && last.Hash() != f.hash:
		return nil, fmt.Errorf("%w: the last frame is %d, frame %d was read before", host.ErrRewound, last.Number, read)
	}
	return f.Done()
}

func (f *Follower) trimmed() error {
	return fmt.Errorf("frame %d was %w before it was read: load the newest checkpoints", f.next, host.ErrTrimmed)
}
