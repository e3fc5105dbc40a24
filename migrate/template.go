package migrate

import (
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/strict"
)

// perJobFields never move to the template, even if other jobs have the same value.
// Merging would also change the order of ports, and a volume that a user adds would replace those of the template.
var perJobFields = []string{
	"job", "kind", "command", "args", "artifacts", "image", "setup", "labels", "variables", "files", "tasks", "ports",
	"volumes",
}

// extractTemplate moves the values that more than half of the jobs share into a template, and returns it, or nil if
// there are none. Merged over the template, each job is the same as before.
func extractTemplate(jobs []*strict.Node) *strict.Node {
	if len(jobs) < 3 {
		return nil
	}
	template := &strict.Node{Kind: strict.Map}
	for _, name := range fieldNames(jobs) {
		if slices.Contains(perJobFields, name) {
			continue
		}
		if common := extractCommon(jobs, name); common != nil {
			template.Fields = append(template.Fields, strict.Field{Name: name, Value: common})
		}
	}
	if len(template.Fields) == 0 {
		return nil
	}
	return template
}

// fieldNames returns the names of all fields, in the order in which they first appear.
func fieldNames(maps []*strict.Node) (all []string) {
	for _, m := range maps {
		for _, f := range m.Fields {
			if !slices.Contains(all, f.Name) {
				all = append(all, f.Name)
			}
		}
	}
	return all
}

// extractCommon removes from the maps the value of a field that more than half of them share, and returns it. Maps
// without the field get a null, so that they do not inherit it.
func extractCommon(maps []*strict.Node, name string) *strict.Node {
	withField, inner := []*strict.Node{}, []*strict.Node{}
	for _, m := range maps {
		if v := m.Field(name); v != nil {
			withField = append(withField, m)
			if v.Kind == strict.Map && len(v.Fields) > 0 {
				inner = append(inner, v)
			}
		}
	}
	if 3*len(withField) < 2*len(maps) { // too many would need a null
		return nil
	}
	var common *strict.Node
	if len(inner) == len(withField) {
		common = &strict.Node{Kind: strict.Map}
		for _, field := range fieldNames(inner) {
			if c := extractCommon(inner, field); c != nil {
				common.Fields = append(common.Fields, strict.Field{Name: field, Value: c})
			}
		}
		if len(common.Fields) == 0 {
			return nil
		}
	} else if common = majorityValue(withField, name, len(maps)); common == nil {
		return nil
	}
	for _, m := range maps {
		v := m.Field(name)
		switch {
		case v == nil:
			m.Fields = append(m.Fields, strict.Field{Name: name, Value: &strict.Node{Kind: strict.Null, Text: "null"}})
		case common.Kind == strict.Map && len(v.Fields) == 0,
			common.Kind != strict.Map && fingerprint(v) == fingerprint(common):
			m.Fields = slices.DeleteFunc(m.Fields, func(f strict.Field) bool { return f.Name == name })
		}
	}
	return common
}

// majorityValue returns the value that more than half of all maps have, nil if there is none.
func majorityValue(withField []*strict.Node, name string, total int) *strict.Node {
	counts := map[string]int{}
	for _, m := range withField {
		v := m.Field(name)
		text := fingerprint(v)
		if counts[text]++; 2*counts[text] > total {
			return v
		}
	}
	return nil
}

// fingerprint returns a string that is the same only for equal values.
func fingerprint(n *strict.Node) string {
	var b strings.Builder
	var write func(*strict.Node)
	write = func(n *strict.Node) {
		b.WriteByte(byte('0' + n.Kind))
		b.WriteString(n.Text + "\x00")
		for _, item := range n.Items {
			write(item)
		}
		for _, f := range n.Fields {
			b.WriteString(f.Name + "\x01")
			write(f.Value)
		}
		b.WriteByte(2)
	}
	write(n)
	return b.String()
}
