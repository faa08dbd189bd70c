package httpapi

import (
	"cmp"
	"slices"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
)

func bulkRoutes() []route {
	ofRuns := bulkList{"workflows", "name", msg.SubjectRuns, runFilters}
	ofLetters := bulkList{"dead-letters", "kind", msg.SubjectDeadLetters, stuckFilters}
	return []route{
		ofRuns.route("pause", msg.OperationPause),
		ofRuns.route("resume", msg.OperationResume, deploymentParameter),
		ofRuns.route("cancel", msg.OperationCancel),
		ofRuns.route("terminate", msg.OperationTerminate),
		ofRuns.route("restart", msg.OperationRestart, restartParameters()...),
		ofRuns.route("accept", msg.OperationAccept),
		ofRuns.route("set-edition", msg.OperationSetEdition, editionParameter()),
		ofRuns.route("retry", msg.OperationRetryStep),
		ofRuns.route("erase", msg.OperationErase, childrenParameter, onceHeader),
		ofLetters.route("redeliver", msg.OperationRedeliver),
		ofLetters.route("discard", msg.OperationDiscard),
		bulkList{"parked", "kind", msg.SubjectParked, stuckFilters}.route("resume", msg.OperationResume),
		bulkList{"waiting", "kind", msg.SubjectWaiting, waitingFilters}.route("end", msg.OperationEnd),
	}
}

// bulkList is a list whose rows have actions.
type bulkList struct {
	name    string
	limit   string // the filter that a caller with limits must give
	subject msg.Subject
	filters []string
}

func (l bulkList) route(action string, operation msg.Operation, options ...object) route {
	filters := filterParameters(l.filters)
	required(filters[slices.Index(l.filters, "until")])
	if n := slices.Index(l.filters, "attribute"); n >= 0 {
		filters[n]["schema"] = attributeSchemaOf(operation)
	}
	return route{row: operations.Bulk(l.name, action), filter: l.limit,
		summary: "Apply " + action + " to all rows of /v1/" + l.name + " that match", label: RouteOperator,
		need: needOperate, takes: slices.Concat([]object{dryRunParameter, selectParameter}, filters, options), body: selectionBody,
		gives: returns("The counts and failures", "Bulk"),
		serve: func(c call) (any, *msg.Error) { return c.actOnAll(l.subject, operation) }}
}

// attributeSchemaOf leaves out the filters that translate.CheckSelection and translate.CheckAnyValue refuse.
func attributeSchemaOf(operation msg.Operation) object {
	schema := object{"type": "string", "pattern": attributeNamePattern + `(=[\s\S]|$)`}
	if translate.IsDestructive(operation.Name()) {
		schema["pattern"] = attributeNamePattern + `=[\s\S]`
	}
	if operation == msg.OperationErase {
		schema["not"] = object{"type": "string", "pattern": `^[^=]*=(""|null)$`}
	}
	return schema
}

func (c *call) actOnAll(subject msg.Subject, operation msg.Operation) (any, *msg.Error) {
	shared, badOption := c.bulkRequest(subject, operation)
	dry, badDry := boolean(c.values, "dry_run")
	q, badFilter := c.parseTargets(dry)
	if err := cmp.Or(badFilter, badOption, badDry, c.setChildren(&shared), parseEdition(c.values, &shared)); err != nil {
		return nil, err
	}
	q.Subject = subject
	if q.Until == 0 {
		return nil, msg.Invalid("?until= is missing: pass the as_of of the list, or 0s for now")
	}
	if err := translate.CheckAnyValue(q.Attribute, operation.Name()); err != nil {
		return nil, err
	}
	if c.values.Has("deployment") { // only the route that resumes runs takes it
		if c.resume == nil {
			return nil, errNoDeployments
		}
		return c.survey.ResumeOn(c.r.Context(), q, shared, c.resume, c.values.Get("deployment"), dry)
	}
	if operation == msg.OperationErase && !dry {
		var p translate.Parsed
		if err := c.parse(&p); err != nil {
			return nil, err
		}
		q.ErasedBy = translate.ErasedBy(msg.Identity{IdempotencyKey: p.IdempotencyKey, Session: p.Session, SessionNumber: p.SessionNumber}, q.Survey)
	}
	act := c.survey.Act
	if dry {
		act = c.survey.DryRun
	} else if operation == msg.OperationRestart {
		act = c.survey.Restart
	}
	return act(c.r.Context(), q, shared)
}
