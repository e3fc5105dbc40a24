package record

import "maps"

// PrefixParameters begins the keys of SharedParameters.
const PrefixParameters = "parameters/"

// ParametersKey returns the key of shared parameters.
func ParametersKey(job, id string) string { return PrefixParameters + job + "/" + id }

// SharedKey returns the key of the parameters that a run refers to, "" if it has all of them itself.
func (r *Run) SharedKey() string {
	if r.GetShared() == "" {
		return ""
	}
	return ParametersKey(r.Job, r.Shared)
}

// Resolve returns a copy of r with its shared parameters inlined, or r itself if shared is nil. The result must not be
// modified.
func (r *Run) Resolve(shared *SharedParameters) *Run {
	if shared == nil {
		return r
	}
	c := r.Copy()
	c.Shared, c.Parameters = "", shared.Values
	if len(r.Parameters) > 0 {
		c.Parameters = maps.Clone(shared.Values)
		maps.Copy(c.Parameters, r.Parameters)
	}
	return c
}
