package outbox

import (
	"errors"

	"github.com/jackc/pgx/v5/pgconn"
)

// This file keeps row-level security from making a table look empty.

var errHidden = errors.New("row-level security may hide rows of the outbox: give the server's role BYPASSRLS, " +
	"or a policy with USING (true) and no restrictive one")

// policyVerdicts has a row for each command that the server needs on a table with row-level security. It reports whether
// the policies allow it for some rows, and for all. It is too costly for databases without policies.
const policyVerdicts = `unnest(ARRAY['holdfast_outbox', 'holdfast_outbox_topics']::regclass[]) AS relation, unnest(ARRAY['r', 'w', 'd']) AS command,
	LATERAL (
		SELECT bool_or(polpermissive) AS some_rows, bool_or(polpermissive AND open) AND bool_and(polpermissive OR open) AS all_rows
		FROM pg_policy, LATERAL (SELECT pg_get_expr(polqual, polrelid) = 'true' AS open) AS condition
		WHERE polrelid = relation AND polcmd::text IN ('*', command)
			AND EXISTS (SELECT FROM unnest(polroles) AS member WHERE member = 0 OR pg_has_role(member, 'USAGE'))
	) AS verdict
	WHERE row_security_active(relation) AND (relation = 'holdfast_outbox'::regclass OR command <> 'd')`

// allowPolicies accepts row-level security for a transaction, unless the role may read or update no row at all.
const allowPolicies = `SELECT set_config('row_security', 'on', true)
	WHERE NOT EXISTS (SELECT FROM ` + policyVerdicts + ` AND command <> 'd' AND some_rows IS NOT TRUE)`

// selectMayHide finds policies with a condition. A condition may well hold for all rows of the topic, so it only causes a warning.
const selectMayHide = `SELECT EXISTS (SELECT FROM ` + policyVerdicts + ` AND all_rows IS NOT TRUE)`

// isOfPolicy reports whether a statement has failed because row_security is off. The code is that of any missing
// privilege, and the text is in the language of the database.
func isOfPolicy(failure *pgconn.PgError) bool { return failure.Routine == "check_enable_rls" }
