// The services of the tests: see ../../doc.go. With a URL as its argument, it tests the client library.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"log/slog"
	"net/http"
	"os"
	"time"

	restate "github.com/restatedev/sdk-go"
	"github.com/restatedev/sdk-go/ingress"
	"github.com/restatedev/sdk-go/server"
)

func main() {
	var err error
	if len(os.Args) > 1 {
		err = useClient(ingress.NewClient(os.Args[1]))
	} else {
		err = serve()
	}
	if err != nil {
		log.Fatal(err)
	}
}

// handle runs a script. All contexts of the SDK have one type, and the server refuses what a handler may not do.
func handle[C restate.Context](ctx C, s script) ([]any, error) {
	return (&performer{ctx: any(ctx).(restate.WorkflowContext)}).perform(s)
}

func retries(attempts uint, then restate.InvocationRetryPolicyOption) []restate.InvocationRetryPolicyOption {
	return []restate.InvocationRetryPolicyOption{
		restate.WithInitialRetryInterval(10 * time.Millisecond), restate.WithMaxRetryInterval(200 * time.Millisecond),
		restate.WithMaxRetryAttempts(attempts), then,
	}
}

func serve() error {
	patient := restate.WithInvocationRetryPolicy(retries(100_000, restate.PauseOnMaxAttempts())...)
	lazy := restate.WithEnableLazyState(os.Getenv("LAZY") != "")
	plain := restate.NewService("Plain", patient).
		Handler("run", restate.NewServiceHandler(handle[restate.Context])).
		Handler("private", restate.NewServiceHandler(handle[restate.Context], restate.WithIngressPrivate(true))).
		Handler("pausing", restate.NewServiceHandler(handle[restate.Context], restate.WithInvocationRetryPolicy(retries(3, restate.PauseOnMaxAttempts())...))).
		Handler("dying", restate.NewServiceHandler(handle[restate.Context], restate.WithInvocationRetryPolicy(retries(3, restate.KillOnMaxAttempts())...)))
	object := restate.NewObject("Object", patient, lazy).
		Handler("run", restate.NewObjectHandler(handle[restate.ObjectContext])).
		Handler("shared", restate.NewObjectSharedHandler(handle[restate.ObjectSharedContext]))
	flow := restate.NewWorkflow("Flow", patient, lazy).
		Handler("run", restate.NewWorkflowHandler(handle[restate.WorkflowContext])).
		Handler("shared", restate.NewWorkflowSharedHandler(handle[restate.WorkflowSharedContext]))
	warnings := slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})
	return server.NewRestate().WithLogger(warnings, true).Bind(plain).Bind(object).Bind(flow).Start(context.Background(), "127.0.0.1:"+os.Getenv("PORT"))
}

func probe(name, note string) (count int, _ error) {
	answer, err := http.Get(os.Getenv("PROBE") + "/" + name + "?" + note)
	if err != nil {
		return 0, err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return 0, errors.New("the probe is broken")
	}
	err = json.NewDecoder(answer.Body).Decode(&count)
	return count, err
}

func useClient(client *ingress.Client) error {
	ctx, echo := context.Background(), json.RawMessage(`[["echo",1]]`)
	sent, err := ingress.Object[json.RawMessage, []int](client, "Object", "library", "run").
		Send(ctx, echo, restate.WithIdempotencyKey("library"), restate.WithDelay(20*time.Millisecond))
	if err != nil {
		return err
	}
	attached, err := sent.Attach(ctx)
	if err != nil {
		return err
	}
	called, err := ingress.Service[json.RawMessage, []int](client, "Plain", "run").Request(ctx, echo)
	if err == nil && (len(attached) != 1 || len(called) != 1 || attached[0] != 1 || called[0] != 1) {
		log.Fatalf("got %v and %v, want [1] twice", attached, called)
	}
	return err
}
