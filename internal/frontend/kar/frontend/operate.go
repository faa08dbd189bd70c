package frontend

import (
	"context"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/frontend/kar"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// sidecar is a process, as KAR describes it.
type sidecar struct {
	Port     uint32   `json:"port"`
	Actors   []string `json:"actors"`
	Services []string `json:"services"`
}

// sidecars returns the processes of an application, by session.
func (f *Frontend) sidecars(app string) map[string]sidecar {
	found := map[string]sidecar{}
	for name, h := range f.Processes(app) {
		services := h.Services
		if len(services) == 0 {
			services = []string{"kar.none"}
		}
		found[name] = sidecar{Port: h.Port, Actors: append([]string{}, h.Types...), Services: services}
	}
	return found
}

// idsByType returns the ids of the actors of an application, and of a type if one is
// given. Keys may repeat.
func idsByType(keys []string, app, kind string) map[string][]string {
	slices.Sort(keys)
	found := map[string][]string{}
	for _, key := range slices.Compact(keys) {
		t, err := remote.ParseActor(key)
		if err == nil && t.App == app && (kind == "" || t.Type == kind) {
			found[t.Type] = append(found[t.Type], t.ID)
		}
	}
	return found
}

// incomplete returns the answer to a request that has not reached all entities.
func incomplete(err error) *remote.Answer {
	return &remote.Answer{Result: remote.Failed(503, "not all actors were reached: %v", err)}
}

// pageKeys is the number of keys in one request.
const pageKeys = 1000

// keys returns the keys of a kind that belong to an application.
func (f *Frontend) keys(kind, app string) ([]string, error) {
	return f.keysWith(context.Background(), kind, app+"/")
}

func (f *Frontend) keysWith(ctx context.Context, kind, prefix string) (found []string, err error) {
	for after := ""; ; {
		reply := f.DoRequest(ctx, &msg.Request{Operation: msg.OperationList, Target: msg.Ref{Kind: kind}, After: after, Limit: pageKeys})
		if reply.Err != nil {
			return nil, reply.Err
		}
		for _, key := range reply.Keys {
			if strings.HasPrefix(key, prefix) {
				found = append(found, key)
			}
		}
		if len(reply.Keys) < pageKeys {
			return found, nil
		}
		after = reply.Keys[len(reply.Keys)-1]
	}
}

// callAll calls a handler of all entities of an application: purge or drain. It
// returns the number of entities that were purged, or of inputs that were drained.
func (f *Frontend) callAll(app, handler string) *remote.Answer {
	var count uint64
	kinds := []string{kar.KindActor}
	if handler == kar.HandlerPurge {
		kinds = append(kinds, kar.KindService)
	}
	for _, kind := range kinds {
		keys, err := f.keys(kind, app)
		if err != nil {
			return incomplete(err)
		}
		for _, key := range keys {
			reply := f.DoRequest(context.Background(), &msg.Request{Operation: msg.OperationCall, Target: msg.Ref{Kind: kind, Key: key}, Handler: handler})
			if reply.Err != nil {
				return incomplete(reply.Err)
			}
			var a remote.Answer
			if codec.Decode("Answer", reply.Payload.Body, &a) == nil {
				count += a.Count
			}
			if handler == kar.HandlerPurge {
				count++
			}
		}
	}
	return &remote.Answer{Count: count}
}
