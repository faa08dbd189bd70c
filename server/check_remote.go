package server

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/node/census"
)

// checkServer checks the runs of a running server. It requests the list of workflows, the
// running ones of each, and their journals, and ignores runs that end in the meantime.
func (c *check) checkServer(ctx context.Context, address string, credentials login.Flags) error {
	l, err := credentials.Login(os.Getenv)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if address = l.Addresses(address); !strings.Contains(address, "://") {
		address = "http://" + address
	}
	remote := remote{strings.TrimSuffix(address, "/"), l.Client()}
	defer remote.client.CloseIdleConnections()
	names, err := remote.names(ctx, "/v1/workflows/")
	if err != nil {
		return err
	}
	for _, name := range names {
		if err := c.checkRemoteRuns(ctx, remote, name); err != nil {
			return err
		}
	}
	return c.checkRemoteStates(ctx, remote)
}

// remoteStatesMax limits the entities of each kind that are checked, because each needs a
// request.
const remoteStatesMax = 100

// checkRemoteStates finds stored names that are not in the program, in the first entities
// of each kind.
func (c *check) checkRemoteStates(ctx context.Context, r remote) error {
	all := census.New(c.program.Describe())
	names, err := r.names(ctx, "/v1/entities/")
	if err != nil {
		return err
	}
	for _, name := range names {
		var page answer.KeyPage
		if err := r.get(ctx, fmt.Sprintf("/v1/entities/%s?limit=%d", name, remoteStatesMax), &page); err != nil {
			return err
		}
		for _, key := range page.Entities {
			if err := c.checkRemoteState(ctx, r, all, msg.Ref{Kind: name, Key: key}); err != nil {
				return err
			}
		}
	}
	c.addUnknown(all.Findings())
	return nil
}

func (c *check) checkRemoteState(ctx context.Context, r remote, into *census.Census, of msg.Ref) error {
	kind := c.kinds[of.Kind]
	if kind == nil {
		into.Kind(of)
		return nil
	}
	var entity answer.Entity
	if err := r.get(ctx, "/v1/entities/"+of.Kind+"/"+url.PathEscape(of.Key), &entity); err != nil {
		return err
	}
	into.State(of, &msg.Snapshot{Exists: true, StateVersion: kind.StateVersion, Root: msg.Payload{Body: entity.State}})
	return nil
}

func (c *check) checkRemoteRuns(ctx context.Context, r remote, name string) error {
	for after, more := "", true; more; more = after != "" {
		var page answer.WorkflowPage
		path := "/v1/workflows/" + name + "?status=running&after=" + url.QueryEscape(after)
		if err := r.get(ctx, path, &page); err != nil {
			return err
		}
		for _, run := range page.Workflows {
			t, err := r.turn(ctx, msg.Ref{Kind: name, Key: run.ID})
			if err != nil {
				return err
			}
			if t != nil {
				c.checkRun(ctx, t)
			}
		}
		after = page.Next
	}
	return nil
}

// remote sends requests to a server over HTTP.
type remote struct {
	address string
	client  *http.Client
}

func (r remote) get(ctx context.Context, path string, into any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, r.address+path, nil)
	if err != nil {
		return fmt.Errorf("%w: address %q: %w", ErrInvalid, r.address, err)
	}
	response, err := r.client.Do(request)
	if err != nil {
		return fmt.Errorf("send a request to the server: %w", err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s: %s", path, response.Status)
	}
	if err := json.NewDecoder(response.Body).Decode(into); err != nil {
		return fmt.Errorf("read the answer to GET %s: %w", path, err)
	}
	return nil
}

// names returns the kinds below a path, from the OpenAPI document of the server.
func (r remote) names(ctx context.Context, below string) (names []string, err error) {
	var document struct{ Paths map[string]json.RawMessage }
	if err := r.get(ctx, "/openapi.json", &document); err != nil {
		return nil, err
	}
	for path := range document.Paths {
		if name, ok := strings.CutPrefix(path, below); ok && !strings.ContainsAny(name, "/{") {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, nil
}

// turn returns a query turn with the journal of a run, or nil if the run has ended.
func (r remote) turn(ctx context.Context, target msg.Ref) (*msg.Turn, error) {
	var history answer.History[client.PendingStep]
	path := "/v1/workflows/" + target.Kind + "/" + url.PathEscape(target.Key) + "/history?journal=true"
	if err := r.get(ctx, path, &history); err != nil {
		return nil, err
	}
	if history.Status != msg.WorkflowRunning.String() || history.TailCall != nil {
		return nil, nil
	}
	return &msg.Turn{Mode: msg.ModeQuery, Message: &msg.Message{Target: target},
		State:    msg.Snapshot{Fields: msg.Journal(history.Journal)},
		Workflow: &msg.Workflow{Run: msg.Index(history.Run), Status: msg.WorkflowRunning}}, nil
}
