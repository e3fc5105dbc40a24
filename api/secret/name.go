package secret

import (
	"slices"
	"strings"
	"sync"
	"unicode"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// IsSensitive reports whether the value with this name is probably a secret: DB_PASSWORD, apiKey, tls.private-key. It
// is not if the name shows that the value only describes a secret: DB_PASSWORD_FILE, TOKEN_TTL.
func IsSensitive(name string) bool {
	words := splitWords(name)
	if len(words) == 0 || isMetadata(words[len(words)-1]) {
		return false
	}
	for i, word := range words {
		if isSecretWord(word) || secretSuffix().MatchString(word) ||
			isKeyWord(word) && i > 0 && isKeyQualifier(words[i-1]) {
			return true
		}
	}
	return false
}

var (
	// secretSuffix matches words that end in one of these, such as PGPASSWORD.
	secretSuffix = lazyregexp.New(`(password|passwd|passphrase|secret|token|apikey|credentials?)$`)
	isSecretWord = wordSet("password passwords passwd passwort pass pwd passphrase secret secrets token tokens " +
		"credential credentials creds apikey authkey privatekey secretkey")
	isKeyWord = wordSet("key keys pem")
	// isKeyQualifier matches the words that make a following "key" a secret, as in API_KEY.
	isKeyQualifier = wordSet("api private secret access auth encryption encrypt signing sign master session service " +
		"account license shared ssh tls ssl hmac deploy")
	// isMetadata matches last words of names whose values describe a secret.
	isMetadata = wordSet("file files path dir directory folder ttl timeout expiry expires expiration lifetime " +
		"length size min max count limit type kind format algorithm header name prefix url uri endpoint host port " +
		"user username id ids enabled required policy rounds issuer audience version")
)

// wordSet returns a function that reports whether a word is one of these. It builds its table on first use, like
// package lazyregexp.
func wordSet(words string) func(string) bool {
	all := sync.OnceValue(func() []string { return slices.Sorted(strings.FieldsSeq(words)) })
	return func(word string) bool {
		_, found := slices.BinarySearch(all(), word)
		return found
	}
}

// splitWords returns the words in a name, in lower case and without numbers: dbPassword2 and DBPassword have db and
// password.
func splitWords(name string) (words []string) {
	letters := []rune(name)
	from := 0
	for i := 0; i <= len(letters); i++ {
		if i < len(letters) && unicode.IsLetter(letters[i]) && !(i > from && startsWord(letters, i)) {
			continue
		}
		if i > from {
			words = append(words, strings.ToLower(string(letters[from:i])))
		}
		from = i
		if i < len(letters) && !unicode.IsLetter(letters[i]) {
			from++
		}
	}
	return words
}

// startsWord reports whether a capital letter after another letter begins a word.
func startsWord(letters []rune, i int) bool {
	return unicode.IsUpper(letters[i]) &&
		(unicode.IsLower(letters[i-1]) || i+1 < len(letters) && unicode.IsLower(letters[i+1]))
}
