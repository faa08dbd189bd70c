package sidecar

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/node/session"
)

// doRequest makes a request and waits for the answer. Only the owner of a log group knows its active
// actors and its quarantine, so requests about these go to all owners.
func doRequest(ctx context.Context, c *session.Client, r *remote.Request) (*remote.Answer, error) {
	switch r.Kind {
	case remote.RequestActors:
		return gather(ctx, c, *r, mergeActors)
	case remote.RequestQuarantined:
		return gather(ctx, c, *r, mergeQuarantined)
	case remote.RequestInstances:
		stored, err := c.DoRequest(ctx, r)
		if err != nil {
			return nil, err
		}
		return gather(ctx, c, remote.Request{Kind: remote.RequestActors, Target: r.Target}, mergeActors, stored)
	case remote.RequestRelease, remote.RequestDrop:
		answers, err := c.DoForGroups(ctx, *r)
		return &remote.Answer{Found: slices.ContainsFunc(answers, func(a *remote.Answer) bool { return a.Found })}, err
	}
	return c.DoRequest(ctx, r)
}

// gather makes a request of all owners, and merges the JSON of their answers and of some more.
func gather[T any](ctx context.Context, c *session.Client, r remote.Request, merge func([]T) T, more ...*remote.Answer) (*remote.Answer, error) {
	answers, err := c.DoForGroups(ctx, r)
	if err != nil {
		return nil, err
	}
	answers = append(answers, more...)
	parts := make([]T, len(answers))
	for n, a := range answers {
		if a.Result.Failure != "" {
			return a, nil
		}
		if err := json.Unmarshal(a.Result.Body, &parts[n]); err != nil {
			return nil, fmt.Errorf("malformed answer: %w", err)
		}
	}
	answers[0].Result.Body, err = json.Marshal(merge(parts))
	return answers[0], err
}

// mergeActors merges lists of ids by type.
func mergeActors(parts []map[string][]string) map[string][]string {
	all := map[string][]string{}
	for _, part := range parts {
		for kind, ids := range part {
			all[kind] = append(all[kind], ids...)
		}
	}
	for kind, ids := range all {
		slices.Sort(ids)
		all[kind] = slices.Compact(ids)
	}
	return all
}

// mergeQuarantined merges lists of invocations in the order of their names, which come first in
// their JSON.
func mergeQuarantined(parts [][]json.RawMessage) []json.RawMessage {
	all := append([]json.RawMessage{}, slices.Concat(parts...)...)
	slices.SortFunc(all, func(a, b json.RawMessage) int { return bytes.Compare(a, b) })
	return all
}
