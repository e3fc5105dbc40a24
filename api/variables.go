package api

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// Variables are the values that a job file was given for its variables, by name. A list is a JSON array.
type Variables map[string]string

// MaxVariables limits the Size of the variables in one request, so that its record fits into a journal entry.
const MaxVariables = 24 << 10

// Size returns the bytes that the variables take when they are stored.
func (v Variables) Size() (n int) {
	const entryOverhead = 10
	for name, value := range v {
		n += len(name) + len(value) + entryOverhead
	}
	return n
}

// DeployVariables are the stored variables of a deploy.
type DeployVariables struct {
	// Values that its job file was given, by name. Defaults of the file are not among them. A list is a JSON array.
	Values Variables `json:"values"`
	// Names of the values that are masked, because the caller may not deploy the job.
	Masked []string `json:"masked,omitempty"`
}

// ShownVariables returns the deploy's variables for a screen, on which secrets are masked even for deployers.
func (d Deploy) ShownVariables() Variables {
	if d.Variables == nil {
		return nil
	}
	return d.Variables.Values.OnScreen(cmp.Or(d.Spec, &Spec{}))
}

// OnScreen returns the variables of a spec, masked as for a viewer.
func (v Variables) OnScreen(spec *Spec) Variables {
	return v.ShownWith(spec, new(spec.WithoutSecrets())).Values
}

// JobVariables are the variables with which a job runs.
type JobVariables struct {
	// Number of the deploy that runs successfully: the last that has succeeded, unless a rollback leaves it. It is
	// absent if there is none.
	Deploy uint32 `json:"deploy,omitempty"`
	// Variables of that deploy; absent if it has stored none.
	Successful *DeployVariables `json:"successful,omitempty"`
	// Variables of the deploy that was requested last, even if it waits in a group; absent if it has stored none.
	Requested *DeployVariables `json:"requested,omitempty"`
	// True while that deploy has not ended.
	Deploying bool `json:"deploying,omitempty"`
}

// quantity matches the values that a spec may write differently or leave out, such as 0.50, 1024MiB, 90s and false.
var quantity = lazyregexp.New(`^(|true|false|0|\d{0,4}\.\d{1,4}|([\d.]{1,7} ?([KMGTkmgt]i?B?|B|ms|[smhd%]) ?){1,3})$`)

// ShownWith returns the variables as somebody may see them who gets shown in place of the spec that they have made. A
// value is masked if one of env would be, even in part, and also if it is in any of the spec's masked parts. So is one
// that the spec does not show, since it may be the secret of another job with the same template.
func (v Variables) ShownWith(spec, shown *Spec) *DeployVariables {
	out := &DeployVariables{Values: Variables{}}
	whole, _ := json.Marshal(spec) // both have been decoded from JSON
	visible, _ := json.Marshal(shown)
	isHidden := func(text string) bool {
		quoted, _ := json.Marshal(text)
		inJSON := quoted[1 : len(quoted)-1]
		timesVisible := bytes.Count(visible, inJSON)
		isUnused := timesVisible == 0 && !quantity().MatchString(text)
		return isUnused || text != "" && timesVisible < bytes.Count(whole, inJSON)
	}
	for _, name := range slices.Sorted(maps.Keys(v)) {
		value := v[name]
		var items []string
		if isList := strings.HasPrefix(value, "[") && json.Unmarshal([]byte(value), &items) == nil; !isList {
			items = []string{value}
		}
		if secret.MaskValue(name, value) != value || slices.ContainsFunc(items, isHidden) {
			value = secret.Hidden
			out.Masked = append(out.Masked, name)
		}
		out.Values[name] = value
	}
	return out
}

// VariableName is the regular expression for the name of a job file's variable.
const VariableName = `^[a-z][a-z0-9_]{0,62}$`

var (
	variableName = lazyregexp.New(VariableName)
	fleetID      = lazyregexp.New(`^[A-Za-z0-9_.-]{1,64}$`)
)

// ValidateOrigin returns an Invalid that lists the problems of the request's fields variables and fleet, or nil.
func (r *DeployRequest) ValidateOrigin() error {
	var p problems
	p.checkVariables("variables", r.Variables)
	return p.finishOrigin(r.Variables.Size(), r.Fleet)
}

// ValidateOrigin is like that of DeployRequest.
func (r *DeployGroupRequest) ValidateOrigin() error {
	var p problems
	size := 0
	for _, job := range slices.Sorted(maps.Keys(r.Variables)) {
		at := strict.Join("variables", strict.Shorten(job))
		if !slices.ContainsFunc(r.Specs, func(s Spec) bool { return s.Job == job }) {
			p.add(at, nil, "is for a job that is not in specs")
		}
		p.checkVariables(at, r.Variables[job])
		size += r.Variables[job].Size()
	}
	return p.finishOrigin(size, r.Fleet)
}

func (p *problems) checkVariables(at string, v Variables) {
	for _, name := range slices.Sorted(maps.Keys(v)) {
		if !variableName().MatchString(name) {
			p.add(at, strict.Shorten(name), "%q is not a variable name: it must be a lower-case letter, then up to 62 "+
				"lower-case letters, digits and _", strict.Shorten(name))
		}
	}
}

func (p *problems) finishOrigin(variablesSize int, fleet string) error {
	if variablesSize > MaxVariables {
		p.add("variables", nil, "have %d bytes, and at most %d are allowed: leave them out", variablesSize,
			MaxVariables)
	}
	if fleet != "" && !fleetID().MatchString(fleet) {
		p.add("fleet", strict.Shorten(fleet), "must be up to 64 letters, digits, _, . and -")
	}
	if len(*p) > 0 {
		return Invalid(*p)
	}
	return nil
}
