package survey

import (
	"context"
	"slices"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/service/form"
)

// CheckName returns not_found if neither the code nor the data has a kind or workflow, so that a
// misspelt filter does not look like an empty list. An empty name is no filter.
func (r *Reader) CheckName(ctx context.Context, name string, onlyWorkflows bool) *msg.Error {
	if name == "" {
		return nil
	}
	if _, known := r.formOf(r.storedKind(name)); !known {
		if found, err := r.hasData(ctx, name); found || err != nil || len(r.Coverage().Unavailable) > 0 {
			return err
		}
	}
	switch _, known := r.formOf(r.storedKind(name)); { // hasData has noted the retired kinds
	case onlyWorkflows && !known:
		return msg.NotFound("unknown workflow %.100q: %sholdfast kinds lists the workflows", name, r.suggestion(ctx, name, true))
	case !known:
		return msg.NotFound("unknown kind or workflow %.100q: %sholdfast kinds lists them", name, r.suggestion(ctx, name, false))
	}
	return nil
}

// hasData reports whether a name has entities, runs, dead letters, delayed messages or schedules.
func (r *Reader) hasData(ctx context.Context, name string) (bool, *msg.Error) {
	for _, q := range []msg.Survey{
		{Subject: msg.SubjectOverview, Kind: name},
		{Subject: msg.SubjectTimers, Kind: name, Limit: 1},
		{Subject: msg.SubjectEntities, Kind: program.ScheduleKind, Prefix: name + "/", Limit: 1},
	} {
		sum, err := r.gather(ctx, q)
		if err != nil {
			return false, err
		}
		if sum.Total+sum.Waiting > 0 || slices.ContainsFunc(sum.Tallies, func(t msg.Tally) bool { return t.Kind == name }) {
			return true, nil
		}
	}
	return false, nil
}

// suggestion returns a question with the nearest name of the code or of a retired kind, or "". It names
// only a kind that the caller may see.
func (r *Reader) suggestion(ctx context.Context, name string, onlyWorkflows bool) string {
	known := each(r.config.Door.Describe().Kinds, func(k *msg.Kind) string { return r.shownKind(k.Name) })
	for key := range r.retired.Range {
		retired, _ := key.(string)
		known = append(known, r.shownKind(retired))
	}
	known = slices.DeleteFunc(known, func(k string) bool { return k == "" || k == name || onlyWorkflows && !r.isWorkflow(k) })
	if caller := access.CallerFrom(ctx); caller != nil {
		known = slices.DeleteFunc(known, func(k string) bool { return !caller.HasWhole(k) })
	}
	slices.Sort(known)
	if near := form.Nearest(name, known); near != "" {
		return `did you mean "` + near + `"? `
	}
	return ""
}
