package marathon

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

var notInNames = lazyregexp.New(`[^A-Za-z0-9]+`)

// jobName converts an ID to the last segment of a job key: /shop/web becomes shop-web.
func jobName(id string) string {
	return cmp.Or(api.NormalizeName(notInNames().ReplaceAllString(id, "-")), "unnamed")
}

// maxShortName is the length of a short name without its number. A workflow and its task have 61 characters together.
const maxShortName = 26

func shorten(name string) string { return strings.TrimRight(name[:min(len(name), maxShortName)], "-") }

// nameSet has the names of ports, sidecars or tasks that are taken.
type nameSet map[string]bool

// claim returns a free short name that resembles old. It begins with prefix if old begins with a digit.
func (taken nameSet) claim(prefix, old string) string {
	base := jobName(old)
	if base[0] <= '9' {
		base = prefix + base
	}
	name := shorten(base)
	for n := 2; taken[name]; n++ {
		name = shorten(base) + "-" + strconv.Itoa(n)
	}
	taken[name] = true
	return name
}
