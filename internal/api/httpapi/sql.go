package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"

	"github.com/holdfast-io/holdfast/internal/api/survey"
	"github.com/holdfast-io/holdfast/internal/api/views"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func sqlRoutes() []route {
	query := object{"type": "object", "required": []string{"sql"}, "properties": object{
		"sql": object{"type": "string", "format": "sql", "minLength": 1},
		"parameters": described(object{"anyOf": []object{{"type": "array", "items": object{}}, {"type": "object"}, {"type": "null"}}},
			"An array with the value of each ?, or an object with that of each :NAME"),
	}}
	return labelled(RouteSurvey, []route{
		{row: operations.SQLTables, summary: "List the tables of SQL queries",
			gives: returns("The tables", "Tables"), serve: withSQL(listTables)},
		{row: operations.SQL, summary: "Run a read-only SQL query",
			body: requiredBody("", query), gives: returns("The rows", "Rows"), serve: withSQL(runSQL)},
	})
}

func withSQL(serve serveFunc) serveFunc {
	return func(c call) (any, *msg.Error) {
		if c.sql == nil {
			return nil, msg.NotFound("this program has no SQL: import github.com/holdfast-io/holdfast/query and call server.Main(app, query.SQL())")
		}
		return serve(c)
	}
}

func runSQL(c call) (any, *msg.Error) {
	input, err := c.readJSON()
	if err != nil {
		return nil, err
	}
	var asked struct {
		SQL        string
		Parameters json.RawMessage
	}
	if json.Unmarshal(input, &asked) != nil || asked.SQL == "" {
		return nil, msg.Invalid(`the body has no query: want {"sql": "SELECT …"}`)
	}
	values, err := sqlParameters(asked.Parameters)
	if err != nil {
		return nil, err
	}
	ofViews, err := survey.ViewTablesIn(c.r.Context(), c.views, asked.SQL)
	if err != nil {
		return nil, err
	}
	return c.sql(c.r.Context(), append(c.tables(c.r), ofViews...), asked.SQL, values)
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
func listTables(c call) (any, *msg.Error) {
	ofViews, err := survey.ViewTables(c.r.Context(), views.New(c.door.Do))
	if _, isPartial := c.door.(partialDoor); err != nil && !isPartial {
		return nil, err
	}
	var list answer.Tables
	for _, t := range append(c.tables(c.r), ofViews...) {
		list.Tables = append(list.Tables, answer.Table{Name: t.Name, Doc: t.Doc, Columns: t.Names()})
	}
	return &list, nil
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
