package console

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-io/holdfast/internal/api/console/show"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func (v *visit) queues(p *page, _ []string) error {
	list := new(answer.Queues)
	p.Data, p.Live = list, p.Address
	return v.api.get(v1("queues"), list)
}

// queue is the data of the screen of one queue, or of one of its keys.
type queue struct {
	answer.Queue
	answer.PermitPage
	EachKey *answer.QueueKeys `json:"each_key,omitempty"` // nil for a key
	Kinds   kinds             `json:"-"`
}

// queue shows a queue, or the key in the parameter "key".
func (v *visit) queue(p *page, path []string) (err error) {
	q, part := &queue{}, queuePart{name: path[0], key: p.Query.Get("key")}
	p.Data, p.Title, p.Live = q, part.name, p.Address
	if err := v.api.get(part.address(), &q.Queue); err != nil {
		return err
	}
	if part.key != "" {
		p.Title += " · " + show.ID(part.key)
	} else if err := v.api.get(set(v1("queues", part.name, "keys"), "limit", rowsPerPage), &q.EachKey); err != nil {
		return err
	}
	if err := v.api.get(pass(set(v1("queues", part.name, "permits"), "limit", rowsPerPage), p.Query, "key", "after"), &q.PermitPage); err != nil || len(q.Permits) == 0 {
		return err
	}
	q.Kinds, err = v.kinds()
	return err
}

// limit is a limit in words.
type limit struct {
	Text       string
	Overridden bool
}

// lifted has the words for each limit that is overridden with 0.
var lifted = map[string]string{
	"concurrency": "unlimited concurrency", "rate": "unlimited rate", "backlog": "unlimited backlog", "weight": "default weight", "debounce": "no debounce",
}

// limitsOf returns the limits that are set or overridden.
func limitsOf(l answer.QueueLimits, overridden []string) (list []limit) {
	add := func(name, text string) {
		if is := slices.Contains(overridden, name); is || text != "" {
			list = append(list, limit{cmp.Or(text, lifted[name]), is})
		}
	}
	count := func(before string, n *int, after string) string {
		if n == nil {
			return ""
		}
		return before + show.Number(*n) + after
	}
	period := func(before string, d *string) string {
		if d == nil {
			return ""
		}
		return show.Rule(before + *d)
	}

	add("concurrency", count("", l.Concurrency, " at once"))
	add("rate", count("", l.Rate, period(" per ", l.Per)))
	add("backlog", count("backlog ", l.Backlog, ""))
	add("weight", count("weight ", l.Weight, ""))
	add("debounce", period("debounce ", l.Debounce)+period(" up to ", l.DebounceMax))
	return list
}

// limitField is a field of the form that sets limits, and a member of its request.
type limitField struct {
	Name, Label string
	Period      bool // otherwise it is a number
	OfKeys      bool // the total does not have it
}

var limitFields = []limitField{
	{Name: "concurrency", Label: "At once"}, {Name: "rate", Label: "Rate"}, {Name: "per", Label: "Per", Period: true}, {Name: "backlog", Label: "Backlog"},
	{Name: "weight", Label: "Weight", OfKeys: true},
	{Name: "debounce", Label: "Debounce", Period: true, OfKeys: true}, {Name: "debounce_max", Label: "Debounce at most", Period: true, OfKeys: true},
}

// queuePart is a queue in total, the default of its keys, or one key.
type queuePart struct {
	name, key string
	eachKey   bool
}

func queuePartOf(form url.Values) queuePart {
	return queuePart{form.Get("queue"), form.Get("key"), form.Has("each")}
}

func (q queuePart) address() string {
	switch {
	case q.key != "":
		return v1("queues", q.name, "keys", q.key)
	case q.eachKey:
		return v1("queues", q.name, "keys")
	}
	return v1("queues", q.name)
}

func (q queuePart) String() string {
	switch {
	case q.key != "":
		return "key " + show.ID(q.key) + " in queue " + q.name
	case q.eachKey:
		return "each key in queue " + q.name
	}
	return "queue " + q.name
}

func onQueue(verb string, texts plan) planner {
	return func(_ *visit, form url.Values) (*plan, error) {
		name := form.Get("queue")
		return texts.about("queue "+name, post(v1("queues", name, verb), nil)), nil
	}
}

func setLimits(_ *visit, form url.Values) (*plan, error) {
	limits := map[string]any{}
	for _, f := range limitFields {
		text := strings.TrimSpace(form.Get(f.Name))
		switch n, err := strconv.Atoi(text); {
		case text == "":
		case f.Period:
			limits[f.Name] = text // the server judges it
		case err != nil && f.Name == "rate":
			count, per, err := spelling.Rate(text)
			if err != nil || per == 0 || form.Get("per") != "" {
				return nil, refuse(http.StatusBadRequest, "rate is %.40q: want a whole number, or a rate such as 5/s with Per left empty", text)
			}
			limits["rate"], limits["per"] = count, per.String()
		case err != nil || n < 0:
			return nil, refuse(http.StatusBadRequest, "%s is %.40q: want a whole number, or 0 for no limit", f.Name, text)
		default:
			limits[f.Name] = n
		}
	}
	if len(limits) == 0 {
		return nil, refuse(http.StatusBadRequest, "no limit is given: fill in at least one field")
	}

	body, err := json.Marshal(limits)
	part := queuePartOf(form)
	p := plan{Command: "Set limits of %s", done: "Set limits of %s", Input: body,
		Effect: "They replace those of the code until they are reset, also across deployments. A lower limit stops nothing that runs."}
	return p.about(part.String(), call{method: http.MethodPatch, address: part.address(), body: body}), err
}

func resetLimits(_ *visit, form url.Values) (*plan, error) {
	part := queuePartOf(form)
	p := plan{Command: "Reset the limits of %s", done: "Reset the limits of %s", Effect: "The limits of the code apply again."}
	if part.key != "" {
		p.Effect = "The limits of each key apply again."
	}
	return p.about(part.String(), call{method: http.MethodDelete, address: part.address()}), nil
}

func revoke(_ *visit, form url.Values) (*plan, error) {
	p := plan{Command: "Revoke the permit %s", done: "Revoked the permit %s", Harmful: true,
		Effect: "The queue gives it to the next ticket. Its holder is not stopped, so more may run than the limit allows."}
	return p.about(show.ID(form.Get("permit")), post(pass(v1("queues", form.Get("queue"), "revoke"), form, "permit"), nil)), nil
}
