package process

import (
	"slices"
	"strings"
)

// Shell returns the arguments that run a line with /bin/sh.
func Shell(line string) []string { return []string{"/bin/sh", "-c", Exec(line)} }

// Exec puts exec before a simple command, so that no shell stays in between: the command itself receives signals, dies
// with the executor, and returns its own exit status. dash, Debian's /bin/sh, does not do this automatically. Other
// lines are returned unchanged; stopping then signals the whole process group.
func Exec(line string) string {
	if isSimple(line) {
		return "exec " + line
	}
	return line
}

// isSimple reports whether line certainly is one simple command that runs a program. It returns false in
// case of doubt, which is safe.
func isSimple(line string) bool {
	words := strings.Fields(line)
	if len(words) == 0 || strings.ContainsAny(line, ";&|(){}<>`\n#") {
		return false
	}
	first := words[0]
	return !strings.ContainsAny(first, "=$'\"\\*?[]!~:-") && !slices.Contains(shellBuiltins, first)
}

// shellBuiltins are shell keywords and builtins, including those that also exist as programs.
var shellBuiltins = strings.Fields(`
	case do done elif else esac fi for function if in select then time until while coproc
	. break continue eval exec exit export readonly return set shift times trap unset
	alias bg cd command false fc fg getopts hash jobs kill newgrp pwd read true type ulimit
	umask unalias wait echo printf test local source let declare typeset builtin bind
	caller compgen complete compopt dirs disown enable history logout mapfile popd pushd
	readarray shopt suspend chdir`)
