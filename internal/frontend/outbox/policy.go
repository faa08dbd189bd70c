package outbox

import (
	"errors"

	"github.com/jackc/pgx/v5/pgconn"
)

// This file keeps row-level security from making a table look empty.

var errHidden = errors.New("row-level security may hide rows of the outbox: give the server's role BYPASSRLS, " +
	"or a policy with USING (true) and no restrictive one")

// allowOpenPolicies accepts row-level security for a transaction if the role may read, update and delete all rows of
// both tables. It is too costly for databases without policies.
const allowOpenPolicies = `SELECT set_config('row_security', 'on', true) WHERE NOT EXISTS (
	SELECT FROM unnest(ARRAY['holdfast_outbox', 'holdfast_outbox_topics']::regclass[]) AS relation, unnest(ARRAY['r', 'w', 'd']) AS command
	WHERE row_security_active(relation) AND (relation = 'holdfast_outbox'::regclass OR command <> 'd') AND (
		SELECT bool_or(polpermissive AND open) AND bool_and(polpermissive OR open)
		FROM pg_policy, LATERAL (SELECT pg_get_expr(polqual, polrelid) = 'true' AS open) AS condition
		WHERE polrelid = relation AND polcmd::text IN ('*', command)
			AND EXISTS (SELECT FROM unnest(polroles) AS member WHERE member = 0 OR pg_has_role(member, 'USAGE'))
	) IS NOT TRUE)`

// isOfPolicy reports whether a statement has failed because row_security is off. The code is that of any missing
// privilege, and the text is in the language of the database.
func isOfPolicy(failure *pgconn.PgError) bool { return failure.Routine == "check_enable_rls" }
