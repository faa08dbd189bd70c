// Package streams uses a stream in an activity, a workflow and an update.
package streams

import (
	"context"

	"github.com/holdfast-io/holdfast"
)

var (
	tokens holdfast.Stream[string]
	client *holdfast.ClientContext
)

func activity(ctx context.Context, key string) error { return tokens.Open(ctx, key).Write("a") }

func run(ctx *holdfast.WorkflowContext, key string) error {
	out := tokens.Open(context.Background(), key) // want `holdfast.Stream.Open works only in an activity: write to the stream in an activity without Local`
	_ = out.Write("a")                            // want `holdfast.StreamWriter.Write works only in an activity`
	return tokens.Delete(client, key)             // want `holdfast.Stream.Delete is not recorded by the workflow`
}

func update(ctx *holdfast.UpdateContext[int], key string) error {
	tokens.Open(context.Background(), key) // want `holdfast.Stream.Open blocks the entity: send to an activity that writes to the stream`
	return nil
}
