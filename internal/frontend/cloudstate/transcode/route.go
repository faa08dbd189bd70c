package transcode

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/spec"
)

// Routes are the routes of a user function.
type Routes struct {
	spec *spec.Spec
	list []*Route // the first match counts
}

// Route is one way to call a method.
type Route struct {
	Method *spec.Method

	types     *dynamicpb.Types
	verb      string // of HTTP; "*": all
	template  string
	pattern   *regexp.Regexp // has a group for each variable
	variables []string
	hasBody   bool
	body      protoreflect.FieldDescriptor // nil: the whole input
	response  protoreflect.FieldDescriptor // nil: the whole output
}

// New returns the valid routes, and an error for all others.
func New(s *spec.Spec) (routes *Routes, invalid error) {
	routes, types := &Routes{spec: s}, dynamicpb.NewTypes(s.Files)
	for _, service := range s.Services {
		for _, m := range service.Methods {
			for _, rule := range rulesOf(m) {
				r := &Route{Method: m, types: types}
				if err := r.parse(rule); err != nil {
					invalid = errors.Join(invalid, fmt.Errorf("%s: route %q: %w", m.Descriptor.FullName(), r.template, err))
					continue
				}
				routes.list = append(routes.list, r)
			}
		}
	}
	// Otherwise /{id} would take the requests for /{id}:cancel.
	slices.SortStableFunc(routes.list, func(a, b *Route) int { return strings.Count(b.template, ":") - strings.Count(a.template, ":") })
	return routes, invalid
}

func rulesOf(m *spec.Method) []*annotations.HttpRule {
	if rule, _ := proto.GetExtension(m.Descriptor.Options(), annotations.E_Http).(*annotations.HttpRule); rule != nil {
		return append([]*annotations.HttpRule{rule}, rule.AdditionalBindings...)
	}
	return []*annotations.HttpRule{{Pattern: &annotations.HttpRule_Post{Post: "/" + m.Service.Name + "/" + m.Name}, Body: "*"}}
}

// Find returns the route of a request, or nil.
func (routes *Routes) Find(request *http.Request) *Route {
	path := request.URL.EscapedPath()
	for _, r := range routes.list {
		if (r.verb == request.Method || r.verb == "*") && r.pattern.MatchString(path) {
			return r
		}
	}
	return nil
}

func (r *Route) parse(rule *annotations.HttpRule) (err error) {
	r.verb, r.template = strings.ToUpper(rule.GetCustom().GetKind()), rule.GetCustom().GetPath()
	for verb, template := range map[string]string{"GET": rule.GetGet(), "PUT": rule.GetPut(), "POST": rule.GetPost(), "DELETE": rule.GetDelete(), "PATCH": rule.GetPatch()} {
		if template != "" {
			r.verb, r.template = verb, template
		}
	}
	if r.hasBody = rule.Body != ""; r.hasBody && rule.Body != "*" {
		if r.body, err = fieldOf(r.Method.Descriptor.Input(), rule.Body); err != nil {
			return fmt.Errorf("body: %w", err)
		}
	}
	if rule.ResponseBody != "" {
		if r.response, err = fieldOf(r.Method.Descriptor.Output(), rule.ResponseBody); err != nil {
			return fmt.Errorf("response_body: %w", err)
		}
	}
	return r.compile()
}

// The grammar of templates.
const (
	literalSyntax  = `[^/{}*:=]+`
	plainSyntax    = `(?:\*\*?|` + literalSyntax + `)`
	variableSyntax = `\{([\w.]+)(?:=(` + plainSyntax + `(?:/` + plainSyntax + `)*))?\}`
)

var (
	validTemplate = regexp.MustCompile(`^(?:/|(?:/(?:` + plainSyntax + `|` + variableSyntax + `))+/?)(?::` + literalSyntax + `)?$`)
	templatePart  = regexp.MustCompile(variableSyntax + `|[^{]+`)
	wildcards     = strings.NewReplacer(`\*\*`, `.*`, `\*`, `[^/]+`)
)

// compile makes the pattern of the template.
func (r *Route) compile() (err error) {
	if _, rest, _ := strings.Cut(r.template, "**"); !validTemplate.MatchString(r.template) || strings.Contains(rest, "/") {
		return errors.New("want a path such as /carts/{id}/items/{name=**}:verb, with ** only at its end")
	}
	pattern := ""
	for _, part := range templatePart.FindAllStringSubmatch(r.template, -1) {
		name, segments := part[1], part[2]
		if name == "" {
			pattern += regexp.QuoteMeta(part[0])
			continue
		}
		if _, _, err := leafOf(dynamicpb.NewMessage(r.Method.Descriptor.Input()), name); err != nil {
			return err
		}
		if segments == "" {
			segments = "*"
		}
		pattern, r.variables = pattern+"("+regexp.QuoteMeta(segments)+")", append(r.variables, name)
	}
	r.pattern, err = regexp.Compile("^" + wildcards.Replace(pattern) + "$")
	return err
}

func fieldOf(m protoreflect.MessageDescriptor, name string) (protoreflect.FieldDescriptor, error) {
	if f := m.Fields().ByTextName(name); f != nil {
		return f, nil
	}
	if f := m.Fields().ByJSONName(name); f != nil {
		return f, nil
	}
	return nil, fmt.Errorf("%s has no field %q", m.FullName(), name)
}

// depthMax bounds the names in a parameter, because messages may be recursive.
const depthMax = 32

// leafOf returns the field with a dotted name, and its message, which it creates.
func leafOf(m protoreflect.Message, dotted string) (_ protoreflect.Message, f protoreflect.FieldDescriptor, err error) {
	for _, name := range strings.SplitN(dotted, ".", depthMax) {
		if f != nil {
			if f.Message() == nil || f.Cardinality() == protoreflect.Repeated {
				return nil, nil, fmt.Errorf("%s is not a single message", f.FullName())
			}
			m = m.Mutable(f).Message()
		}
		if f, err = fieldOf(m.Descriptor(), name); err != nil {
			return nil, nil, err
		}
	}
	return m, f, nil
}
