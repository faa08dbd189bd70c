package postgres

import (
	"context"
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/rollout"
)

// A note is a fact about the cluster: a row of table program with the rank -1, whose version is a subject and a text.
// Such rows need no right that a role may lack (docs/design/cluster-database.md#notes).

// The subjects of notes, with their texts.
const (
	noteRelease       = `\release `        // a node's id in hexadecimal, a space, and Config.Release
	noteReport        = `\report `         // a node's id in hexadecimal, a space, and host.Node.Report
	noteLoss          = `\lost `           // two times in nanoseconds: those of answer.LostCommits
	noteLostFrames    = `\lost-frames `    // a log group, a space, and the id of the node that has missed frames, in hexadecimal
	noteHome          = `\home `           // see ownHomeSQL and homeBuried
	noteRestored      = `\restored `       // the time of the last mark in nanoseconds
	noteHeld          = `\held `           // no text; the last mark was not activated
	noteRestoreReview = `\restore-review ` // see SetRestoreReview
)

const (
	addNoteSQL     = `INSERT INTO program VALUES ($1::text || $2::text, '', -1) ON CONFLICT DO NOTHING`
	deleteNotesSQL = `DELETE FROM program WHERE rank < 0 AND starts_with(version, $1)`
	notesSQL       = `SELECT version FROM program WHERE rank < 0`

	// deleteEndedSQL deletes the notes of the nodes that have ended.
	deleteEndedSQL = deleteNotesSQL + ` AND split_part(version, ' ', 2) NOT IN (SELECT encode(id, 'hex') FROM node)`
)

// notesEvery is the time between two beats that read the notes. Beats can be far more frequent.
const notesEvery = time.Second

// notes has the content of all notes. A value never changes once it is read.
type notes struct {
	named    map[string]string // releases, by the hexadecimal id of the node
	formats  map[host.NodeID]int
	losses   []answer.LostCommits
	restored int64
	held     bool
	review   string

	homes      []string
	lostFrames map[uint16][]string // the names of losses, by log group
}

// queueNotes adds the statements that read the notes to a batch.
func queueNotes(batch *pgx.Batch) *notes {
	n := &notes{named: map[string]string{}, formats: map[host.NodeID]int{}, lostFrames: map[uint16][]string{}}
	batch.Queue(notesSQL).Query(func(rows pgx.Rows) error {
		var note string
		_, err := pgx.ForEachRow(rows, []any{&note}, func() error {
			n.add(note)
			return nil
		})
		return err
	})
	batch.Queue(`SELECT id, format FROM node`).Query(func(rows pgx.Rows) error {
		var id []byte
		var format int
		_, err := pgx.ForEachRow(rows, []any{&id, &format}, func() error {
			var node host.NodeID
			copy(node[:], id)
			n.formats[node] = format
			return nil
		})
		return err
	})
	return n
}

// add ignores the subjects of later releases.
func (n *notes) add(note string) {
	subject, text, _ := strings.Cut(note, " ")
	switch subject + " " {
	case noteRelease:
		id, name, _ := strings.Cut(text, " ")
		n.named[id] = name
	case noteLoss:
		n.losses = append(n.losses, parseLoss(text))
	case noteLostFrames:
		n.addLostFrames(text)
	case noteHome:
		n.homes = append(n.homes, text)
	case noteRestored:
		_, _ = fmt.Sscan(text, &n.restored) // MarkRestored has written a number
	case noteHeld:
		n.held = true
	case noteRestoreReview:
		n.review = text
	}
}

func readNotes(ctx context.Context, tx pgx.Tx) (*notes, error) {
	batch := &pgx.Batch{}
	n := queueNotes(batch)
	if err := tx.SendBatch(ctx, batch).Close(); err != nil {
		return nil, fmt.Errorf("read the notes of the cluster: %w", err)
	}
	return n, nil
}

// addNotes stores the home, the release of this node, and a loss that its predecessor has noticed. The tables are locked.
func (c *Cluster) addNotes(ctx context.Context, tx pgx.Tx) error {
	batch := &pgx.Batch{}
	batch.Queue(deleteEndedSQL, noteRelease)
	batch.Queue(deleteEndedSQL, noteReport)
	queueHome(batch, c.system(), nil)
	if c.config.Release != "" {
		batch.Queue(addNoteSQL, noteRelease, hex.EncodeToString(c.self[:])+" "+c.config.Release)
	}
	if loss := c.config.Lineage.loss; loss != nil {
		queueLoss(batch, loss)
	}
	n := queueNotes(batch)
	if err := tx.SendBatch(ctx, batch).Close(); err != nil {
		return fmt.Errorf("store the notes of this node: %w", err)
	}
	c.notes.Store(n)
	return nil
}

// Releases returns the release of Holdfast at each node, by host.NodeID.String. It does not wait, and lacks a node for
// up to a second after that has joined.
func (c *Cluster) Releases() map[string]string {
	n, releases := c.notes.Load(), map[string]string{}
	for id, format := range n.formats {
		releases[id.String()] = rollout.Release(n.named[hex.EncodeToString(id[:])], format)
	}
	return releases
}
