package rootfs

import (
	"strings"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

var (
	listReference = lazyregexp.New(`^\$\([A-Za-z_]\w*\.\.\.\)$`)
	word          = lazyregexp.New(`(?s)(?:'[^']*'|\\.|\S)+`)
	quoted        = lazyregexp.New(`(?s)'[^']*'|\\.`)
)

// spliceLists replaces each argument $(NAME...) by the words in a variable, escaped for Expand. Single quotes and
// backslashes work as in a shell.
func spliceLists(args []string, values map[string]string) (out []string) {
	for _, arg := range args {
		value, known := values[strings.Trim(arg, "$(.)")]
		if !known || !listReference().MatchString(arg) {
			out = append(out, arg)
			continue
		}
		for _, w := range word().FindAllString(value, -1) {
			out = append(out, strings.ReplaceAll(quoted().ReplaceAllStringFunc(w, unquote), "$", "$$"))
		}
	}
	return out
}

func unquote(part string) string {
	if part[0] == '\\' {
		return part[1:]
	}
	return part[1 : len(part)-1]
}
