package survey

import (
	"context"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/schedule"
)

// CheckNames returns not_found if neither the code nor the data has the kind, workflow or attribute of a survey,
// so that a misspelt filter does not look like an empty list.
func (r *Reader) CheckNames(ctx context.Context, q msg.Survey, onlyWorkflows bool) *msg.Error {
	if err := r.checkKind(ctx, q.Kind, onlyWorkflows); err != nil || q.Attribute == "" {
		return err
	}

	name, _, _ := strings.Cut(q.Attribute, "=")
	var declared []string
	for _, k := range r.config.Door.Describe().Kinds {
		if q.Kind == "" || q.Kind == k.Name {
			declared = append(declared, k.Attributes...)
		}
	}
	if slices.Contains(declared, name) {
		return nil
	}

	// The code does not declare the attribute, but a stored run may have it. So may one in an unavailable log group.
	sum, err := r.gather(ctx, msg.Survey{Subject: msg.SubjectRuns, Kind: q.Kind, Attribute: name, Limit: 1})
	if err != nil || sum.Total > 0 || len(r.Coverage().Unavailable) > 0 {
		return err
	}
	return msg.NotFound("unknown attribute %.100q: neither the code nor a run has it%s", name, spelling.Suggest(name, declared))
}

// FilterKind returns the stored kind that a filter means by a name. The data may have a hidden kind that the program lacks.
func (r *Reader) FilterKind(ctx context.Context, name string) string {
	hidden := `\` + name
	if stored := r.storedKind(name); stored != name || !r.isUnserved(hidden) {
		return stored
	}
	if err := r.checkKind(ctx, name, false); err != nil && err.Code == msg.CodeNotFound && r.checkKind(ctx, hidden, false) == nil {
		return hidden
	}
	return name
}

// checkKind checks the name of a kind or workflow. An empty one is no filter.
func (r *Reader) checkKind(ctx context.Context, name string, onlyWorkflows bool) *msg.Error {
	if name == "" {
		return nil
	}
	if _, known := r.formOf(r.storedKind(name)); !known {
		if found, err := r.hasData(ctx, name); found || err != nil || len(r.Coverage().Unavailable) > 0 {
			return err
		}
	}
	remotes := r.remotes()
	serving := slices.IndexFunc(remotes, func(to *msg.Remote) bool { return slices.Contains(to.Kinds, name) })
	switch _, known := r.formOf(r.storedKind(name)); { // hasData has noted the retired kinds
	case !known && serving >= 0:
		return msg.NotFound("application %s serves %s: look there, or at the requests to it under the kind %s", remotes[serving].Name, name, remotes[serving].RemoteOutboxKind())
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
		{Subject: msg.SubjectEntities, Kind: program.ScheduleKind, Prefix: schedule.Key(name, ""), Limit: 1},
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
	known = slices.DeleteFunc(known, func(k string) bool { return k == "" || k == name || (onlyWorkflows && !r.isWorkflow(k)) })
	if caller := access.CallerFrom(ctx); caller != nil {
		known = slices.DeleteFunc(known, func(k string) bool { return !caller.HasWhole(k) })
	}

	slices.Sort(known)
	if near := spelling.Nearest(name, known); near != "" {
		return `did you mean "` + near + `"? `
	}
	return ""
}
