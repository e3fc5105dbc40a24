package secret

import (
	"strings"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

var (
	// systemError matches the end of a quoted name, and an error of the operating system.
	systemError = lazyregexp.New(`^["']: (?i:no such file|permission denied|operation not permitted|(?:is|not) a directory|file exists|read-only file system)`)
	// sentenceStart matches the end of a quoted name, and the first two words of a sentence.
	sentenceStart = lazyregexp.New(`^["']: [A-Za-z][a-z/'-]*:? [A-Za-z]`)
	// secretFileExt matches the name of a file that may hold secrets.
	secretFileExt = lazyregexp.New(`\.(?:key|pem|crt|p12|jks|txt|json|ya?ml|toml|conf|cfg|ini|env)$`)
)

// isFileError reports whether an apparent assignment to name is really an error about a file, such as 'tls.key': No
// such file. Keys of secrets can look like files too, so the text after the name must read like a message.
func isFileError(before, name, after string) bool {
	return systemError().MatchString(after) ||
		sentenceStart().MatchString(after) && (endsInDirectory(before) || secretFileExt().MatchString(name))
}

// endsInDirectory reports whether a name that follows text is the last element of a path.
func endsInDirectory(text string) bool {
	return strings.HasSuffix(strings.TrimRight(text, "0123456789_.-"), "/")
}
