package s3_test

import (
	"os"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/s3"
	"github.com/holdfast-io/holdfast/server"
)

// This file has the fixtures that the plain tests share with those behind the tag integration.

const (
	programVariable = "HOLDFAST_TEST_PROGRAM" // makes the process the program
	patience        = 3 * time.Minute
	groups          = 4 // with one partition each
)

// note is the state of an entity.
type note struct {
	Writes int
	Text   string
}

func notesApp() *holdfast.App {
	write := holdfast.NewUpdate[string, int](holdfast.NewEntity[note]("note"), "write")
	return holdfast.NewApp("notes", write.Handle(func(ctx *holdfast.UpdateContext[note], text string) (int, error) {
		ctx.State = note{ctx.State.Writes + 1, text}
		return ctx.State.Writes, nil
	}))
}

func TestMain(m *testing.M) {
	if os.Getenv(programVariable) != "" {
		time.AfterFunc(5*patience, func() { os.Exit(1) }) // in case the test is killed
		server.Main(notesApp(), s3.Files())
	}
	os.Exit(m.Run())
}
