package ui

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
)

func (s *Server) addPoolsActions() {
	s.addActions("/ui/pools", &action{name: "set", operation: "set-pool", label: "Set pool",
		explain: "Creates a pool, or changes its slots and stages. Running tasks keep their slots.",
		fields:  poolFields, basis: fieldsBasis, do: setPool,
	}, &action{name: "remove", operation: "remove-pool", label: "Remove", danger: true,
		explain: "Removes the pool, unless a workflow uses it.",
		do: func(v *visit, _ url.Values) (string, string, error) {
			name, err := escapePool(selectedPool(v))
			if err == nil {
				_, err = v.RemovePool(v.ctx(), name, writeOptions())
			}
			return "Removed pool " + name + ".", "", err
		}})
}

// selectedPool returns the pool that a form is about, or "".
func selectedPool(v *visit) string {
	if !v.Within("/ui/pools") {
		return ""
	}
	return v.query("pool")
}

// escapePool returns team/name for use in a path. The API validates both parts.
func escapePool(pool string) (string, error) {
	team, name, _ := strings.Cut(strings.TrimSpace(pool), "/")
	if team == "" || name == "" || strings.Contains(name, "/") {
		return "", fmt.Errorf("%q is not a pool: write it as team/name", pool)
	}
	return escapeSegment(team) + "/" + escapeSegment(name), nil
}

func poolFields(v *visit) ([]field, error) {
	pool, stages := api.Pool{Name: v.teamPrefix(), Slots: 1}, ""
	if name := selectedPool(v); name != "" {
		page, err := v.Pools(v.ctx())
		if err != nil {
			return nil, err
		}
		i := slices.IndexFunc(page.Items, func(p api.Pool) bool { return p.Name == name })
		if i < 0 {
			return nil, &api.Problem{
				Status: http.StatusNotFound, Title: "Not found", Detail: "There is no pool " + name + ".",
			}
		}
		if pool = page.Items[i]; pool.Stages != nil {
			stages = strings.Join(*pool.Stages, ", ")
		}
	}
	return []field{
		{Name: "name", Label: "Name", Value: pool.Name, Required: true, Help: "As team/name."},
		{Name: "slots", Label: "Slots", Type: "number", Value: fmt.Sprint(pool.Slots), Required: true},
		{
			Name:  "stages",
			Label: "Stages",
			Value: stages,
			Help:  "Stages that may use the pool, separated by commas. Leave it empty for all.",
		},
	}, nil
}

func setPool(v *visit, form url.Values) (note, next string, err error) {
	name, err := escapePool(form.Get("name"))
	if err != nil {
		return "", "", err
	}
	slots, err := formInt(form, "slots", "the number of slots")
	if err != nil {
		return "", "", err
	}
	stages := strings.Fields(strings.ReplaceAll(form.Get("stages"), ",", " "))
	_, err = v.SetPool(v.ctx(), name, api.PoolRequest{Slots: slots, Stages: &stages}, writeOptions())
	scope := cmp.Or(strings.Join(stages, ", "), "all stages")
	return fmt.Sprintf("Pool %s has %s for %s.", name, english.Plural(slots, "slot", "slots"), scope), "", err
}
