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
	knows   int // see request.Knows
}

// serve answers requests until the connection ends.
func (c *localCopy) serve(conn net.Conn) {
	buffer, decoder := bufio.NewWriterSize(conn, sendBytes), gob.NewDecoder(conn)
	s := &sender{copy: c, encoder: gob.NewEncoder(buffer)}
	defer c.pin(s, 0)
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
		default:
			end.Contents, err = c.contents()
		}
		if err != nil {
			end.Failure = err.Error()
		}
		if s.encoder.Encode(end) != nil || buffer.Flush() != nil {
			return
		}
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
	if err != nil {
		return err
	}
	data, _ := s.copy.current()
	if p.Reader = host.ReaderOf(data.Host); p.Reader > s.knows {
		return fmt.Errorf("it has format %d, which this replica does not know: upgrade its Holdfast", p.Reader)
	}
	return s.encoder.Encode(p)
}

// sameSlices reports whether the slices of one checkpoint can stand for those of another.
func sameSlices(a, b host.Checkpoint) bool {
	b.Frame = a.Frame
	return a == b
}
