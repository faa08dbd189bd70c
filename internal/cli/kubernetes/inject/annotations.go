package inject

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/form"
)

// The annotations of KAR.
const (
	karPrefix      = "kar.ibm.com/"
	karApp         = karPrefix + "app"
	karService     = karPrefix + "service"
	karActors      = karPrefix + "actors"
	karAppPort     = karPrefix + "appPort"
	karRuntimePort = karPrefix + "runtimePort"
	karVerbose     = karPrefix + "verbose"
	karExtraArgs   = karPrefix + "extraArgs"
	karContainer   = karPrefix + "sidecarContainer"
)

// The annotations of Cloudstate. The name of the service is also a label.
const (
	cloudstatePrefix  = "cloudstate.io/"
	cloudstateEnabled = cloudstatePrefix + "enabled"
	cloudstateService = cloudstatePrefix + "stateful-service"
)

// Our own annotations.
const (
	ownPrefix    = "holdfast.io/"
	ownNamespace = ownPrefix + "namespace"
	ownInsecure  = ownPrefix + "insecure"
	ownKARPath   = ownPrefix + "kar-path"
	ownSpread    = ownPrefix + "spread"
	ownShare     = ownPrefix + "share-entities"
	ownIdle      = ownPrefix + "idle"
	ownDemand    = ownPrefix + "demand"
)

// OwnResources is the annotation with the resources of added containers.
const OwnResources = ownPrefix + "resources"

// ofPods lists the annotations of pods, and ofScaling those of Deployments.
var (
	ofPods = []string{karApp, karService, karActors, karAppPort, karRuntimePort, karVerbose, karExtraArgs, karContainer,
		cloudstateEnabled, cloudstateService, ownNamespace, ownInsecure, ownKARPath, OwnResources, ownSpread, ownShare}
	ofScaling = []string{ownIdle, ownDemand}
)

// annotations are those of one object.
type annotations map[string]string

func (a annotations) has(name string) bool {
	_, ok := a[name]
	return ok
}

// app returns the name in Holdfast of an application. The name of a namespace has no dot, so two
// namespaces never give the same result.
func (a annotations) app(namespace, name string) string {
	namespace = a.namespace(namespace)
	if namespace == "" {
		return name
	}
	return namespace + "." + name
}

func (a annotations) namespace(actual string) string {
	if a.has(ownNamespace) {
		return a[ownNamespace]
	}
	return actual
}

// findings are the result of examining an object.
type findings struct {
	mistakes, warnings []string
	patch              []operation
}

func (f *findings) refusal() string { return strings.Join(f.mistakes, "; ") }

// refuse records that an annotation is wrong.
func (f *findings) refuse(a annotations, name, format string, arguments ...any) {
	f.mistakes = append(f.mistakes, fmt.Sprintf("annotation %s is %.200q: %s", name, a[name], fmt.Sprintf(format, arguments...)))
}

func (f *findings) warn(format string, arguments ...any) {
	f.warnings = append(f.warnings, fmt.Sprintf(format, arguments...))
}

// checkNames refuses the annotations that do not exist. Cloudstate has further ones, for its stores and
// the like, so an unknown one that resembles none of the known ones only gets a warning.
func (f *findings) checkNames(a annotations) {
	all := slices.Concat(ofPods, ofScaling)
	for _, name := range slices.Sorted(maps.Keys(a)) {
		prefix := name[:strings.Index(name, "/")+1]
		if slices.Contains(all, name) || !slices.Contains([]string{karPrefix, cloudstatePrefix, ownPrefix}, prefix) {
			continue
		}

		var known []string
		for _, other := range all {
			if rest, ok := strings.CutPrefix(other, prefix); ok {
				known = append(known, rest)
			}
		}
		near := form.Nearest(name[len(prefix):], known)
		switch longer := len(name) - len(prefix+near); {
		case prefix == cloudstatePrefix && (near == "" || longer > 1 || longer < -1):
			// A name that differs this much is no typing error but another word, as in stateful-store.
			f.warn("annotation %s has no effect with Holdfast", name)
		case near != "":
			f.refuse(a, name, "the name is unknown: did you mean %s%s?", prefix, near)
		default:
			f.refuse(a, name, "the name is unknown: %s has %s", prefix, strings.Join(known, ", "))
		}
	}
}

// boolean returns the value of an annotation, or a default.
func (f *findings) boolean(a annotations, name string, otherwise bool) bool {
	if a[name] == "true" || a[name] == "false" {
		return a[name] == "true"
	}
	if a.has(name) {
		f.refuse(a, name, `want "true" or "false"`)
	}
	return otherwise
}

// port returns the value of an annotation, or a default.
func (f *findings) port(a annotations, name string, otherwise int) int {
	if port, err := strconv.ParseUint(a[name], 10, 16); err == nil && port > 0 {
		return int(port)
	}
	if a.has(name) {
		f.refuse(a, name, "want a port from 1 to 65535")
	}
	return otherwise
}

var (
	labelValue    = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9_.-]{0,61}[A-Za-z0-9])?$`)
	namespaceName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)
)

// checkLabel checks an annotation whose value must suit a label.
func (f *findings) checkLabel(a annotations, name string) {
	if !labelValue.MatchString(a[name]) {
		f.refuse(a, name, "want 1 to 63 of A-Z a-z 0-9 _ - . with a letter or digit at each end")
	}
}

func (f *findings) checkNamespace(a annotations) {
	if name := a[ownNamespace]; name != "" && !namespaceName.MatchString(name) {
		f.refuse(a, ownNamespace, `want the name of a namespace, or "" for none`)
	}
}

func (f *findings) checkIdle(a annotations) {
	if idle, err := spelling.Duration(a[ownIdle]); a.has(ownIdle) && (err != nil || idle <= 0) {
		f.refuse(a, ownIdle, "want a duration above 0, such as 30s or 5m")
	}
}

// checkService checks the annotations of a StatefulService.
func (f *findings) checkService(a annotations) {
	f.checkNames(a)
	f.checkIdle(a)
	f.checkNamespace(a)
	f.boolean(a, ownInsecure, false)
	f.boolean(a, ownSpread, false)
	f.boolean(a, ownShare, false)
	f.chosenResources(a)
	for _, name := range []string{ownDemand, ownKARPath} {
		if a.has(name) {
			f.refuse(a, name, "it has no effect on a StatefulService: remove it")
		}
	}
}

// checkOwner checks the annotations of an object that has a template of pods.
func (f *findings) checkOwner(kind string, a, template annotations) {
	f.checkNames(a)
	for _, name := range ofPods {
		switch {
		case !a.has(name) || template.has(name):
		case name == karApp || name == cloudstateEnabled || strings.HasPrefix(name, ownPrefix):
			f.refuse(a, name, "it has no effect on the %s itself: move it to the template of the pods", kind)
		default:
			f.warn("annotation %s has no effect on the %s itself: move it to the template of the pods", name, kind)
		}
	}

	if kind != "Deployment" {
		f.refuseScaling(a)
		return
	}

	f.checkIdle(a)
	of, name, _ := strings.Cut(a[ownDemand], "/")
	switch {
	case a.has(ownDemand) && ((of != "pool" && of != "cloudstate") || msg.ValidName(name) != nil):
		f.refuse(a, ownDemand, "want pool/NAME or cloudstate/APP")
	case !a.has(ownIdle):
	case template[cloudstateEnabled] == "true":
		f.refuse(a, ownIdle, "the proxy would stop with its function: put the annotation on a StatefulService")
	case !a.has(ownDemand) && template[karActors]+template[karService] == "":
		f.refuse(a, ownIdle, "nothing would start the pods again: add %s, or give them %s or %s", ownDemand, karActors, karService)
	}
}

func (f *findings) refuseScaling(a annotations) {
	for _, name := range ofScaling {
		if a.has(name) {
			f.refuse(a, name, "it belongs in the metadata of a Deployment, not in its template or on another kind")
		}
	}
}
