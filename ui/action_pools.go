package ui

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
)

// addPoolActions registers the actions on the pool in the query. Without one, the form asks for its name.
func (s *Server) addPoolActions() {
	s.addActions("/ui/pools",
		&action{name: "set", operation: "set-pool", label: "Set pool",
			explain: "Creates a pool, or changes its slots and stages. Running tasks keep their slots.",
			basis:   poolBasis, fields: poolFields, do: setPool},
		&action{name: "remove", operation: "remove-pool", label: "Remove", danger: true, basis: poolBasis,
			explain: "Removes the pool, unless a workflow uses it.",
			do: func(v *visit, in submission) (result, error) {
				path, err := escapePool(v.query("pool"))
				if err == nil {
					_, err = v.RemovePool(v.ctx(), path, in.options())
				}
				return result{text: "Removed " + in.subject.Name + "."}, err
			}})
}

func poolName(v *visit, values url.Values) string {
	return cmp.Or(v.query("pool"), formName(values, "name"))
}

// escapePool returns team/name for use in a path. The API validates both parts.
func escapePool(pool string) (string, error) {
	team, name, _ := strings.Cut(pool, "/")
	if team == "" || name == "" || strings.Contains(name, "/") {
		return "", fieldError{"name", "write the pool as team/name"}
	}
	return escapeSegment(team) + "/" + escapeSegment(name), nil
}

func poolBasis(v *visit, values url.Values) (subject, error) {
	name := poolName(v, values)
	page, err := v.Pools(v.ctx())
	if err != nil {
		return subject{}, err
	}
	i := slices.IndexFunc(page.Items, func(p api.Pool) bool { return p.Name == name })
	switch {
	case i < 0 && v.query("pool") != "":
		return subject{}, notFound("There is no pool " + name + ".")
	case i < 0:
		return subject{settings: url.Values{"slots": {"1"}, "stages": {""}}}, nil
	}
	pool := page.Items[i]
	stages := *cmp.Or(pool.Stages, new([]string))
	return subject{
		Name:     "pool " + name,
		Facts:    []fact{{"Slots", fmt.Sprint(pool.Slots)}, {"For", describeStages(stages)}},
		settings: url.Values{"slots": {fmt.Sprint(pool.Slots)}, "stages": {strings.Join(stages, ", ")}},
	}, nil
}

func poolFields(v *visit) (fields []field, err error) {
	if v.query("pool") == "" { // a pool cannot be renamed, since workflows name it
		fields = append(fields, field{Name: "name", Locations: []string{"path"}, Label: "Name", Value: v.teamPrefix(),
			Required: true, Help: "As team/name."})
	}
	return append(fields, field{Name: "slots", Label: "Slots", Type: "number", Required: true}, stagesField()), nil
}

func setPool(v *visit, in submission) (result, error) {
	name := poolName(v, in.Values)
	path, err := escapePool(name)
	if err != nil {
		return result{}, err
	}
	slots, err := formInt(in.Values, "slots")
	if err != nil {
		return result{}, err
	}
	stages := formList(in.Values, "stages")
	_, err = v.SetPool(v.ctx(), path, api.PoolRequest{Slots: slots, Stages: &stages}, in.options())
	text := fmt.Sprintf("Gave pool %s %s for %s.", name, english.Count(slots, "slot"), describeStages(stages))
	return result{text: text}, err
}
