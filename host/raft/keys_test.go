package raft

import (
	"errors"
	"testing"

	"github.com/holdfast-io/holdfast/host"
)

// slicesRefused is the check of a replica that lacks only the key of the checkpoints.
type slicesRefused struct{}

func (slicesRefused) Frame(*host.Frame) error { return nil }
func (slicesRefused) Slice([]byte) error      { return host.ErrIncompatible }

func TestFollowerReportsACheckpointThatItCannotDecryptAndStillVotes(t *testing.T) {
	simulate(t, func(r *rig) {
		r.beginWithoutThird()
		leader := r.lead()
		config := r.config(3)
		config.KeyCheck = slicesRefused{}
		follower, err := Open(r.Context(), config)
		r.must(err)
		r.replicas[3] = follower
		r.append(2)
		r.settle()
		r.must(follower.KeyErr())

		r.checkpoint()
		r.settle()
		if err := follower.KeyErr(); !errors.Is(err, host.ErrIncompatible) {
			r.Errorf("got %v, want the error of the check", err)
		}
		r.kill(3 - leader)
		r.append(1)
	})
}
