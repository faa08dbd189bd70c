"""What the OpenAPI document cannot say in a schema, for schemathesis."""

import base64
import re
from urllib.parse import parse_qsl, urlsplit

import schemathesis
from hypothesis import strategies as st
from schemathesis.specs.openapi.checks import negative_data_rejection, positive_data_acceptance


def unpadded(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


durations = st.tuples(st.integers(1, 10**6), st.sampled_from(["", "ms", "s", "m"]))
schemathesis.openapi.format("go-duration", durations.map(lambda d: f"{d[0]}{d[1]}"))
schemathesis.openapi.format("cursor", st.binary(max_size=20).map(unpadded))
schemathesis.openapi.format("place", st.sampled_from([b"", b'1 "a" "b" ""']).map(unpadded))
schemathesis.openapi.format("past-time", st.sampled_from(["0s", "1h", "2020-01-31T08:00:00Z", "9999-01-31T08:00:00+01:00"]))
schemathesis.openapi.format("sql", st.sampled_from(["SELECT * FROM workflows", "SELECT * FROM entities"]))
schemathesis.openapi.format("key", st.text(min_size=1, max_size=200).filter(lambda key: key not in (".", "..")))


@schemathesis.hook
def before_call(ctx, case, kwargs):
    """Shortens a valid wait, which the server keeps to the end if a run or a promise stays open."""
    if case.query and re.fullmatch(r"[1-9]\d{0,6}(ms|s|m)?", str(case.query.get("wait"))):
        case.query["wait"] = "200ms"


# Rules between parameters, and values that only a server can judge. A request that
# breaks one of them gets 400 though each of its parameters obeys its schema.
RULES = [
    "exclude each other",
    "name a holder together",
    "^only another application",  # place and restart need remote
    "a delayed start cannot wait",
    "a delayed request cannot depend on the present run",
    "before the end of the delay",
    "after the year 2200",
    "want at most 100 years",
    "has no field",  # Holdfast-Exact is true
    "is not the id of a promise",
    "want the pending_next of the previous page",
    "is no cursor of this list",  # one with a status has its own
    "want the name of its workflow, too",  # of a schedule
    "want the token from a dry run|is an option of a dry run",  # the selection of a bulk action
    "want the time from the list of parked entities",
    "want neither after nor wait with it",  # the newest entries of a feed
    "want service/SERVICE/HANDLER",  # the target of a subscription
    "have a meaning of their own in URLs",
    "set the header ce-",  # the binary mode of CloudEvents
    "invalid (attribute|data_base64|content type)",
    "the attributes have",
    "want (no control characters|whole characters|RFC 3339)",  # the types of attributes in CloudEvents
    "the data is no text of type|unsupported charset|correct it, or the content type",  # data that contradicts its type
    "invalid (receiver|url|name of a subscription)",
    "--allow-(url|endpoint)",
    "invalid SQL",
    r"^queue \S+: (per|rate|weight|debounce) ",  # limits that contradict each other, or those that apply
    "invalid limits: json: cannot unmarshal number",  # as below
    "invalid (id of a )?schedule|the body is no schedule|the backfill|has only one time|after 1970",
    "the topic has no event|largest age",
    "want the cursor of the previous page|the cursor is invalid|the survey names none",  # of the inventory
    r"^\?attribute=\.\.?[=:]",  # no names, as in URLs
    "is no cursor of a view|the cursor is of|^invalid bound|^the (bound|group) .* has \\d+ bytes",  # searches in views
    "invalid name of a (source|sink)|the server has no (broker|webhook)|^(from|to|key) is .*: want",  # rules and seeks
    "invalid name of a view|^(group|order|a value|app) is .*: want|set (app|order) too|a name of its own|^the rule has",  # rules of views
    "invalid body: json: cannot unmarshal number",  # as below
    r"\.0+, want an integer",  # an integer in JSON Schema, and none in encoding/json
]


@schemathesis.check
def documented_requests_are_accepted(ctx, response, case):
    if 400 <= response.status_code < 500 and case.method != "HEAD":
        error = response.json()["error"]
        if case.path.endswith("/restart") and re.search("as input|takes no input|the run has no step", error["message"]):
            return None  # the body is optional, so the document gives it no schema
        if error["code"] != "invalid_argument" or any(re.search(rule, error["message"]) for rule in RULES):
            return None  # a handler's own code, or a state in which the request cannot be done
    return positive_data_acceptance(ctx, response, case)


SWITCHES = ["peek", "details", "force", "children", "dry_run", "drop_signals", "restart_children", "reverse", "stale", "count", "sum", "resume"]

# Values that the schemas do not offer, and that work because a release has accepted them.
TOLERATED = {
    **dict.fromkeys(SWITCHES, r"(?i)\s*([01tf]|true|false)\s*"),
    "journal": "(?!(true|false)$)(?s:.*)",
    "limit": r"|\+\d+|0*(?!1000$)[1-9]\d{3,}",
    "status": "",
    "partition": "",
    "on_conflict": "",
}

# Bodies that count as none, as on a route without a body.
EMPTY_BODIES = [b"", b"[]", b"null", b"false", b'""']


@schemathesis.check
def other_requests_are_refused(ctx, response, case):
    body = response.request.body or b""
    body = body.encode() if isinstance(body, str) else body
    if case.path.startswith("/v1/bulk/") and body and b"".join(body.split()) in EMPTY_BODIES:
        return None
    for name, value in parse_qsl(urlsplit(response.request.url).query, keep_blank_values=True):
        if name in TOLERATED and re.fullmatch(TOLERATED[name], value):
            return None
    return negative_data_rejection(ctx, response, case)
