package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"

	"github.com/holdfast-io/holdfast/internal/api/survey"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/api/views"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// serveSQL serves /v1/query: POST runs a query, and GET lists the tables.
func (h *Handler) serveSQL(w http.ResponseWriter, r *http.Request) int {
	if !isGet(r) && r.Method != http.MethodPost {
		return refuseMethod(w, r, http.MethodGet, http.MethodHead, http.MethodPost)
	}
	if _, err := parameters(r); err != nil {
		return writeError(w, err)
	}
	if h.sql == nil {
		return writeError(w, msg.NotFound("this program has no SQL: import github.com/holdfast-io/holdfast/query and call server.Main(app, query.SQL())"))
	}
	if isGet(r) {
		return h.listTables(w, r)
	}
	body, err := h.readBody(w, r)
	if err != nil {
		return writeError(w, err)
	}
	input, err := translate.Input("", body)
	if err != nil {
		return writeError(w, err)
	}
	var asked struct {
		SQL        string
		Parameters json.RawMessage
	}
	if json.Unmarshal(input.Body, &asked) != nil || asked.SQL == "" {
		return writeError(w, msg.Invalid(`the body has no query: want {"sql": "SELECT …"}`))
	}
	values, err := sqlParameters(asked.Parameters)
	if err != nil {
		return writeError(w, err)
	}
	ofViews, err := survey.ViewTablesIn(r.Context(), h.views, asked.SQL)
	if err != nil {
		return writeError(w, err)
	}
	rows, err := h.sql(r.Context(), append(h.tables(r), ofViews...), asked.SQL, values)
	return writeSurveyed(w, rows, err)
}

// sqlParameters returns the members of an object, or the elements of an array by their numbers.
func sqlParameters(text json.RawMessage) (values map[string]json.RawMessage, _ *msg.Error) {
	var list []json.RawMessage
	if len(text) == 0 || json.Unmarshal(text, &values) == nil {
		return values, nil
	}
	if json.Unmarshal(text, &list) != nil {
		return nil, msg.Invalid("the parameters are %.40s: want an array for ?, or an object for :NAME", text)
	}
	values = map[string]json.RawMessage{}
	for n, value := range list {
		values[strconv.Itoa(n+1)] = value
	}
	return values, nil
}

// listTables serves GET /v1/query. A partial answer leaves out the views while their log group is unavailable.
func (h *Handler) listTables(w http.ResponseWriter, r *http.Request) int {
	ofViews, err := survey.ViewTables(r.Context(), views.New(h.door.Do))
	if _, isPartial := h.door.(partialDoor); err != nil && !isPartial {
		return writeError(w, err)
	}
	var list answer.Tables
	for _, t := range append(h.tables(r), ofViews...) {
		list.Tables = append(list.Tables, answer.Table{Name: t.Name, Doc: t.Doc, Columns: t.Names()})
	}
	return writeSurveyed(w, &list, nil)
}

// tables returns the tables of a query, without those of views.
func (h *Handler) tables(r *http.Request) []survey.Table {
	return append(slices.Concat(h.survey.Tables(), h.queueTables(), h.pools.tables()), survey.Table{
		Name: "nodes", Doc: "The nodes of the cluster, the replicas, or the one server", Columns: "id role state address version log_groups# self#", Identity: 1,
		Rows: func(ctx context.Context, _ survey.Selection, yield survey.Yield) *msg.Error {
			return h.nodeRows(ctx, r.Host, yield)
		},
	}, h.scheduleTable())
}

func (h *Handler) nodeRows(ctx context.Context, address string, yield survey.Yield) *msg.Error {
	cluster, err := h.cluster()
	if err == nil {
		status := cluster.Status()
		for _, n := range status.Nodes {
			if !yield(n.ID, "node", n.State, n.Address, n.Version, int64(n.Groups), survey.Bool(n.ID == status.Node)) {
				break
			}
		}
		return nil
	} else if err.Code != msg.CodeNotFound {
		return err
	}
	replicas, err := h.replicas()
	if err == nil {
		return replicaRows(ctx, replicas, yield)
	} else if err.Code != msg.CodeNotFound {
		return err
	}
	yield("1", "server", answer.StateServing, address, h.version, nil, survey.Bool(true))
	return nil
}

func replicaRows(ctx context.Context, replicas Replicas, yield survey.Yield) *msg.Error {
	status, err := replicas.Status(ctx)
	for _, m := range status.Members {
		if m.ID == status.Leader {
			m.Role = "leader"
		}
		if !yield(strconv.Itoa(m.ID), m.Role, cmp.Or(m.Problem, answer.StateServing), m.Address, nil, nil, survey.Bool(m.ID == status.Replica)) {
			break
		}
	}
	return err
}
