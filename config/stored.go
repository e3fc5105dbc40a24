package config

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
)

// unknownDir is the base directory of a stored value, which no path can name.
const unknownDir = "\x00"

// Stored has the variables of an earlier deploy, for a job to take.
type Stored struct {
	api.DeployVariables
	// Origin names the deploy for users: "deploy 4 of shop/devel/web".
	Origin string
	// Stage is that of the deploy's job.
	Stage string
	// Unknown is why the deploy's variables are not known, with the remedy, or "". Any variable might have had a value.
	Unknown string
}

// Value is the value of a variable of a job.
type Value struct {
	Name string `json:"name"`
	Text string `json:"value"` // a list is a JSON array
	// Origin is where the value came from: a flag, a line of a file, or a deploy.
	Origin string `json:"from"`
	// IsGiven means that it is no default of the job file.
	IsGiven bool `json:"given"`
}

// Given returns the values that the job was given, which its deploy stores.
func (j *Job) Given() api.Variables {
	given := api.Variables{}
	for _, v := range j.Values {
		if v.IsGiven {
			given[v.Name] = v.Text
		}
	}
	return given
}

// values returns the values of the job's variables, in the order of their declarations.
func (b *builder) values() (all []Value) {
	for _, name := range b.names {
		v := b.vars[name]
		text := v.result.Text
		if v.result.Kind == strict.List {
			items := []string{}
			for _, item := range v.result.Items {
				items = append(items, item.Text)
			}
			encoded, _ := json.Marshal(items) // strings
			text = string(encoded)
		}
		b.budget.retain(nodeCost + len(text))
		all = append(all, Value{Name: name, Text: text, Origin: v.origin, IsGiven: v.isGiven})
	}
	return all
}

// recall asks for the stored variables of the job, once its name is known.
func (b *builder) recall() {
	if b.opts.Recall == nil || b.recallErr != nil {
		return
	}
	if _, _, _, err := api.ParseJobKey(b.key); err == nil {
		b.stored, b.recallErr = b.opts.Recall(b.key)
	}
}

// given returns the value that replaces the default of a variable: one of --set, or else the first stored one.
// problem is why a stored one cannot be used.
func (b *builder) given(v *variable) (o override, isGiven bool, problem string) {
	if o, isSet := b.overrides.byName[v.name]; isSet {
		return o, true, ""
	}
	for _, s := range b.stored {
		if s.Stage != api.JobKey(b.key).Stage() && b.isSetForAStage(v.name) {
			continue
		}
		text, isStored := s.Values[v.name]
		switch {
		case s.Unknown != "":
			return o, false, "has an unknown value: " + s.Unknown
		case slices.Contains(s.Masked, v.name):
			return o, false, fmt.Sprintf("is masked in %s, which you may not deploy: give it a value with --set %s=…",
				s.Origin, v.name)
		case isStored:
			node := &strict.Node{Kind: strict.String, Plain: true, Text: text}
			return override{node: node, flag: s.Origin, origin: s.Origin, dir: unknownDir, isStored: true}, true, ""
		}
	}
	return o, false, ""
}

// isSetForAStage reports whether some stage of the job's file gives a variable a value.
func (b *builder) isSetForAStage(name string) bool {
	stages := field(b.layer, "stages")
	return stages != nil && slices.ContainsFunc(stages.Fields, func(stage strict.Field) bool {
		if stage.Removed || field(stage.Value, "variables") == nil {
			return false
		}
		n := field(field(stage.Value, "variables"), name)
		return n != nil && (n.Kind != strict.Map || field(n, "default") != nil)
	})
}

// storedList returns the list that a stored text stands for, or the node itself if it is no JSON array.
func storedList(n *strict.Node) *strict.Node {
	var items []string
	if json.Unmarshal([]byte(n.Text), &items) != nil {
		return n
	}
	list := &strict.Node{Kind: strict.List}
	for _, item := range items {
		list.Items = append(list.Items, &strict.Node{Kind: strict.String, Text: item})
	}
	return list
}
