//go:build integration

package junctions

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// This file has the work of streams: the part that an activity writes. It takes effect when a reader has all of it.

const words = "words" // the stream

var (
	streamedPart = work{name: "part of a stream", code: words, home: boss, subject: bossRun, step: startActivity}
	workerPart   = work{name: "part of a stream from a worker", code: words, home: boss, subject: bossRun, step: startActivity, onWorker: true}
)

var streamRows = []row{{
	streamedPart,
	Refused(ends(boss, "payload_too_large")),
	Paused(done + bossPaused),
	Cancelled(bossCancelled),
	Terminated(bossTerminated),
	Restarted(done + bossTerminated),
	Replaced(bossTerminated),
	Parked(done + bossParked),
	Removed(ends(boss, "not_found")),
	Renamed(done),
	Homeless(done + bossParked),
	SenderGone(withdrawn("an activity ends with the run that has called it")),
	Stopped(done), Killed(done),
}, {
	workerPart,
	Refused(ends(boss, "payload_too_large")),
	Paused(done + bossPaused),
	Cancelled(bossCancelled),
	Terminated(bossTerminated),
	Restarted(done + bossTerminated),
	Replaced(bossTerminated),
	Parked(done + bossParked),
	Removed(ends(boss, "not_found")),
	Renamed(done),
	Homeless(done + bossParked),
	SenderGone(withdrawn("an activity ends with the run that has called it")),
	Stopped(done),
	Killed(ends(boss, "unavailable")),
}}

// bindStream binds the stream, and returns the function of the activity that writes to it.
func (b *build) bindStream() func(context.Context) error {
	stream := holdfast.NewStream[[]byte](b.name(words))
	b.bind(stream.Options(holdfast.FeedOptions{}), words)
	return func(ctx context.Context) error {
		out := stream.Open(ctx, "x")
		_ = out.Write([]byte("first")) // Close returns each error
		if err := sleepUntil(ctx, due); err != nil {
			if b.work.onWorker {
				time.Sleep(lingering)
			}
			return err
		}
		if b.refusing {
			_ = out.Write(make([]byte, 32<<10))
		}
		_ = out.Write([]byte("last"))
		return out.Close()
	}
}

// withClient gives the activities of a worker their connection.
type withClient struct {
	program.Program
	conn client.Conn
}

func (p withClient) Perform(ctx context.Context, t *msg.TaskRun, heartbeat func(msg.Payload)) *msg.TaskOutcome {
	return p.Program.Perform(client.NewContext(ctx, p.conn), t, heartbeat)
}

// streamed counts the parts that a reader has in full.
func (s *site) streamed() (count int) {
	if s.work.code != words || s.version.removed == words {
		return 0
	}
	type page struct {
		Entries []struct{ Value holdfast.StreamPiece[[]byte] }
	}
	texts := map[string]string{}
	for _, name := range get[struct{ Feeds []string }](s, "/v1/feeds").Feeds {
		for _, e := range get[page](s, "/v1/feeds/"+name+"/x").Entries {
			switch piece := e.Value; {
			case piece.Begin:
				texts[piece.Part] = ""
			case piece.End:
				texts[piece.Part] += "."
			default:
				texts[piece.Part] += string(slices.Concat(piece.Values...))
			}
		}
	}
	for _, text := range texts {
		if text == "firstlast." {
			count++
		}
	}
	return count
}
