package raft

import (
	"bufio"
	"encoding/gob"
	"fmt"
	"net"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// request asks another replica for a part of its copy: by default, for its contents.
type request struct {
	Needs      msg.FrameNumber  // first frame that the follower has to fetch; 0: none
	Frames     bool             // send the frames from Needs on
	Checkpoint *host.Checkpoint // send its slices
	Hold       bool             // add the manifest to the contents, and keep its files until the next contents
	File       *host.File       // send its slices
	Knows      int              // the newest format of the follower; 0 means 1
}

// piece is a part of the answer to a request. The last one has End.
type piece struct {
	Frame    host.Frame
	Slice    []byte
	Reader   int // of the copy, after Frame or Slice was read
	End      bool
	Contents contents
	Failure  string
}

// sendBytes is the size of the buffer in which small frames are collected.
const sendBytes = 64 << 10

// sender answers the requests of one follower.
type sender struct {
	copy    *localCopy
	encoder *gob.Encoder
	knows   int    // see request.Knows
	release func() // ends the hold of the follower; may be nil
}

// serve answers requests until the connection ends.
func (c *localCopy) serve(conn net.Conn) {
	buffer, decoder := bufio.NewWriterSize(conn, sendBytes), gob.NewDecoder(conn)
	s := &sender{copy: c, encoder: gob.NewEncoder(buffer)}
	defer c.pin(s, 0)
	defer s.endHold()
	for {
		var r request
		if decoder.Decode(&r) != nil {
			return
		}
		c.pin(s, r.Needs)
		s.knows = max(r.Knows, 1)
		end := piece{End: true}
		var err error
		switch {
		case r.Frames:
			err = s.sendFrames(r.Needs)
		case r.Checkpoint != nil:
			err = s.sendSlices(*r.Checkpoint)
		case r.File != nil:
			err = c.readFile(*r.File, func(slice []byte) error { return s.send(piece{Slice: slice}, nil) })
		default:
			end.Contents, err = s.contents(r.Hold)
		}
		if err != nil {
			end.Failure = err.Error()
		}
		if s.encoder.Encode(end) != nil || buffer.Flush() != nil {
			return
		}
	}
}

// contents describes the copy. An older follower gets no answer: it would take a manifest for the
// absence of new checkpoints, and trim the frames that its own ones need.
func (s *sender) contents(hold bool) (contents, error) {
	s.endHold()
	found, err := s.copy.contents()
	if data, _ := s.copy.current(); err == nil && hold {
		found.Held, s.release, err = data.Files().Hold()
		found.Last = max(found.Last, s.copy.lastPublished()) // the manifest may be a newer one by now
	}
	if err == nil {
		found.Reader, err = s.reader()
	}
	if err != nil {
		return contents{}, err
	}
	return found, nil
}

func (s *sender) endHold() {
	if s.release != nil {
		s.release()
		s.release = nil
	}
}

func (s *sender) sendFrames(from msg.FrameNumber) error {
	if err := s.copy.flush(); err != nil {
		return err
	}
	data, _ := s.copy.current()
	for f, err := range data.Log().Frames(from) {
		if err := s.send(piece{Frame: f}, err); err != nil {
			return err
		}
	}
	return nil
}

func (s *sender) sendSlices(wanted host.Checkpoint) error {
	data, _ := s.copy.current()
	list, err := data.Snapshots().Current()
	for _, c := range list {
		if sameSlices(c, wanted) {
			wanted = c // its Frame may have moved
		}
	}
	for slice, err := range data.Snapshots().Slices(wanted) {
		if err := s.send(piece{Slice: slice}, err); err != nil {
			return err
		}
	}
	return err
}

// send sends a piece, unless reading it has failed, or the follower would misread it.
func (s *sender) send(p piece, err error) error {
	if err == nil {
		p.Reader, err = s.reader()
	}
	if err != nil {
		return err
	}
	return s.encoder.Encode(p)
}

// reader returns the reader of the copy, or an error if the follower does not know that format.
func (s *sender) reader() (int, error) {
	data, _ := s.copy.current()
	reader := host.ReaderOf(data.Host)
	if reader > s.knows {
		return 0, fmt.Errorf("it has format %d, which this replica does not know: upgrade its Holdfast", reader)
	}
	return reader, nil
}

// sameSlices reports whether the slices of one checkpoint can stand for those of another.
func sameSlices(a, b host.Checkpoint) bool {
	b.Frame = a.Frame
	return a == b
}
