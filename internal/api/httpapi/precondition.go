package httpapi

import (
	"cmp"
	"encoding/json"
	"math"
	"net/url"
	"strconv"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/survey"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/unread"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// This file parses the preconditions with which a request names the target that its caller has seen
// (docs/design/console.md#an-action-names-what-its-question-showed).

var (
	presentRunParameter = described(queryParameter("run", numberSchema), "Refuse the request unless this is the present run, or an earlier pass of it")
	versionParameter    = described(queryParameter("version", numberSchema), "Refuse the request unless the entity has this version")
	parkedParameter     = described(queryParameter("parked_since", object{"type": "string", "format": "date-time"}),
		"Refuse the request unless the entity is parked since this time, as its member since shows it")
	eventParameter  = described(queryParameter("event", integerSchema(0, math.MaxUint64)), "Refuse the request unless this is the number of the failing event")
	selectParameter = flagParameter("select", "With dry_run: also return the selection, whose token limits the action to these rows")

	selectionBody = object{"required": false, "content": jsonContent(closedSchema(object{
		"selection": described(object{"type": "string", "minLength": 1}, "The token from a dry run with select. The action leaves out all rows that this has not counted. Without it, the action takes all rows that match"),
	}))}
)

// setPresentRun parses presentRunParameter.
func setPresentRun(p *translate.Parsed, values url.Values) *msg.Error {
	run, err := positive(values, "run")
	p.PresentRun = msg.Index(run)
	return err
}

// setVersion parses versionParameter.
func setVersion(p *translate.Parsed, values url.Values) *msg.Error {
	version, err := positive(values, "version")
	p.PresentVersion = msg.Index(version)
	return err
}

// setParkedSince parses parkedParameter.
func setParkedSince(p *translate.Parsed, values url.Values) *msg.Error {
	if !values.Has("parked_since") {
		return nil
	}
	since, err := time.Parse(time.RFC3339Nano, values.Get("parked_since"))
	if err != nil || msg.TimeOf(since) <= 0 {
		return queryError("parked_since", values.Get("parked_since"), "want the time from the list of parked entities, unchanged")
	}
	p.PresentVersion = msg.Index(msg.TimeOf(since))
	return nil
}

// failingEvent parses eventParameter. It returns nil if that is absent.
func failingEvent(values url.Values) (*topic.Place, *msg.Error) {
	if !values.Has("event") {
		return nil, nil
	}
	number, err := strconv.ParseUint(values.Get("event"), 10, 64)
	if err != nil {
		return nil, queryError("event", values.Get("event"), "want the number of the failing event, from the member next")
	}
	return &topic.Place{Number: number}, nil
}

// parseTargets parses the filters of a bulk action, selectParameter and selectionBody.
func (c *call) parseTargets(dry bool) (q survey.Targets, _ *msg.Error) {
	var errs [3]*msg.Error
	q.Survey, errs[0] = c.parseSurvey()
	q.Selects, errs[1] = boolean(c.values, "select")
	q.Only, errs[2] = c.readSelection()
	if q.Selects && !dry {
		return q, msg.Invalid("?select= is an option of a dry run: add ?dry_run=true, and pass its token in the action's body")
	}
	return q, cmp.Or(errs[:]...)
}

// selectionBytesMax limits selectionBody.
const selectionBytesMax = int64(survey.TokenBytesMax + 1<<10)

// readSelection returns nil for an empty body. It refuses any other member, which may be meant as a filter.
func (c *call) readSelection() (*survey.RowSet, *msg.Error) {
	body, err := c.readUpTo(selectionBytesMax)
	if err != nil || unread.IsEmptyBody(body) {
		return nil, err
	}

	var members map[string]string
	malformed := json.Unmarshal(body, &members)
	if malformed != nil || len(members) != 1 || members["selection"] == "" {
		return nil, msg.Invalid(`%.200s takes no body but {"selection":TOKEN}: use the query for filters and options`, c.r.URL.Path)
	}
	rows, ok := survey.ParseRowSet(members["selection"])
	if !ok {
		return nil, msg.Invalid("the selection is %.40q: want the token from a dry run with ?select=true, unchanged", members["selection"])
	}
	return rows, nil
}
