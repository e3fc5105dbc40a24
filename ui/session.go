package ui

import (
	"bytes"
	"cmp"
	"compress/zlib"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// sessionTTL is how long a session lasts without a visit.
	sessionTTL = 12 * time.Hour
	// renewAfter is the age at which a visit renews the session.
	renewAfter = time.Hour
	// maxCookieSize is how much of a value one cookie holds, in bytes, and maxCookies the maximum number of cookies for
	// a value. Browsers drop longer cookies, and proxies reject more of them. ID tokens that list many groups need
	// several.
	maxCookieSize = 3800
	maxCookies    = 4
)

// sessions stores the visitor's token in a sealed cookie. Schedulers store only sign-outs, so a session survives
// failovers. The API checks the token on every request, so a session also ends with its token.
type sessions struct {
	secret   func() []byte
	secure   bool
	basePath string // see Options.BasePath
	now      func() time.Time
	signOuts SignOuts
}

type session struct {
	ID    string    `json:"i"` // the same in all renewals
	Token string    `json:"t"`
	Since time.Time `json:"s"` // when the session was last renewed
	// Refresh is the issuer's refresh token, if it issued one. ReceivedAt is when Token was received.
	Refresh    string    `json:"r,omitempty"`
	ReceivedAt time.Time `json:"g,omitzero"`

	refreshErr error // why Token could not be refreshed
}

// cookieName returns the name of the session cookie. With a prefix, browsers accept it only over HTTPS, and with
// __Host- only from this host. That requires the path /, which would expose the cookie to other applications if Perigee
// has a base path.
func (s *sessions) cookieName() string {
	switch {
	case !s.secure:
		return "perigee"
	case s.basePath != "":
		return "__Secure-perigee"
	}
	return "__Host-perigee"
}

var errNoSecret = errors.New("this scheduler has not read its journal yet: try again in a moment")

func (s *sessions) cipher() (cipher.AEAD, error) {
	var secret []byte
	if s.secret != nil {
		secret = s.secret()
	}
	if len(secret) == 0 {
		return nil, errNoSecret
	}
	key, err := hkdf.Key(sha256.New, secret, nil, "perigee ui session", 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// unseal returns the content of a sealed cookie, or nil if it is missing or invalid.
func (s *sessions) unseal(r *http.Request, name string) []byte {
	return s.decrypt(name, cookieValue(r, name))
}

// decrypt undoes seal. It returns nil if the value is invalid.
func (s *sessions) decrypt(name, value string) []byte {
	sealed, err := base64.RawURLEncoding.DecodeString(value)
	if err != nil {
		return nil
	}
	aead, err := s.cipher()
	if err != nil {
		return nil
	}
	text, err := aead.Open(nil, nil, sealed, []byte(name))
	if err != nil {
		return nil
	}
	return text
}

// seal encrypts and authenticates a cookie's content, so that only schedulers of this cluster can read
// it.
func (s *sessions) seal(name string, text []byte) (string, error) {
	aead, err := s.cipher()
	if err != nil {
		return "", err
	}
	return base64.RawURLEncoding.EncodeToString(aead.Seal(nil, nil, text, []byte(name))), nil
}

// open returns the session of a request, or nil if there is no valid one.
func (s *sessions) open(r *http.Request) *session {
	sess, ok := r.Context().Value(sessionKey{}).(*session)
	if !ok {
		sess = s.read(r)
	}
	if s.hasEnded(sess) {
		return nil
	}
	return sess
}

// read returns the session in the cookie of a request, or nil if it is invalid or has expired.
func (s *sessions) read(r *http.Request) *session {
	var out session
	if json.Unmarshal(inflate(s.unseal(r, s.cookieName())), &out) != nil || s.now().Sub(out.Since) > sessionTTL {
		return nil
	}
	if out.ID == "" { // the cookies of 7f30900c have none
		sum := sha256.Sum256(fmt.Append(nil, out.Token, out.ReceivedAt.UnixNano()))
		out.ID = base64.RawURLEncoding.EncodeToString(sum[:])
	}
	return &out
}

// isUnreadable reports whether a request belongs to a session that this scheduler cannot read yet.
func (s *sessions) isUnreadable(r *http.Request) bool {
	_, err := s.cipher()
	return errors.Is(err, errNoSecret) && hasCookie(r, s.cookieName())
}

// begin starts a session with a token, and with the issuer's refresh token if there is one.
func (s *sessions) begin(w http.ResponseWriter, token, refresh string) error {
	sess := session{ID: rand.Text(), Token: token, Since: s.now(), Refresh: refresh, ReceivedAt: s.now()}
	err := s.save(w, sess)
	if err != nil && refresh != "" {
		sess.Refresh = ""
		err = s.save(w, sess)
	}
	return err
}

// save stores a session in the browser.
func (s *sessions) save(w http.ResponseWriter, sess session) error {
	text, err := json.Marshal(sess)
	if err != nil {
		return err
	}
	value, err := s.seal(s.cookieName(), text)
	if len(value) > maxCookieSize*maxCookies {
		value, err = s.seal(s.cookieName(), deflate(text))
	}
	if err != nil {
		return err
	}
	if len(value) > maxCookieSize*maxCookies {
		return fmt.Errorf("the token has %d bytes, which is too long for a browser's cookies: "+
			"let the issuer leave out claims that Perigee does not need", len(sess.Token))
	}
	s.set(w, s.cookieName(), value, int(sessionTTL.Seconds()))
	return nil
}

func deflate(text []byte) []byte {
	var b bytes.Buffer
	w := zlib.NewWriter(&b)
	_, _ = w.Write(text) // a bytes.Buffer never fails
	_ = w.Close()
	return b.Bytes()
}

// inflate undoes deflate, and returns JSON unchanged.
func inflate(b []byte) []byte {
	r, err := zlib.NewReader(bytes.NewReader(b))
	if err != nil {
		return b
	}
	text, _ := io.ReadAll(r) // it was sealed, so it is intact
	return text
}

// renew extends a session that is in use.
func (s *sessions) renew(w http.ResponseWriter, sess *session) {
	if sess != nil && s.now().Sub(sess.Since) > renewAfter {
		renewed := *sess
		renewed.Since = s.now()
		_ = s.save(w, renewed) // otherwise the old cookie remains valid for a while
	}
}

// end deletes the session cookies.
func (s *sessions) end(w http.ResponseWriter, r *http.Request) {
	for i := range maxCookies {
		if name := chunkName(s.cookieName(), i); i == 0 || hasCookie(r, name) {
			s.set(w, name, "", -1)
		}
	}
}

func hasCookie(r *http.Request, name string) bool {
	_, err := r.Cookie(name)
	return err == nil
}

// set stores a value in the browser. It splits a long value into several cookies, the first of which
// starts with their number.
func (s *sessions) set(w http.ResponseWriter, name, value string, seconds int) {
	chunks := slices.Collect(slices.Chunk([]byte(value), maxCookieSize))
	if len(chunks) > 1 {
		chunks[0] = fmt.Appendf(nil, "%d.%s", len(chunks), chunks[0])
	}
	for i := range max(len(chunks), 1) {
		c := &http.Cookie{
			Name:     chunkName(name, i),
			Path:     s.basePath + "/",
			MaxAge:   seconds,
			HttpOnly: true,
			Secure:   s.secure,
			SameSite: http.SameSiteLaxMode,
		}
		if len(chunks) > 0 {
			c.Value = string(chunks[i])
		}
		http.SetCookie(w, c)
	}
}

func chunkName(name string, i int) string {
	if i == 0 {
		return name
	}
	return fmt.Sprintf("%s-%d", name, i+1)
}

// cookieValue returns a value stored by set, or "" if any chunk is missing.
func cookieValue(r *http.Request, name string) string {
	c, err := r.Cookie(name)
	if err != nil {
		return ""
	}
	number, value, chunked := strings.Cut(c.Value, ".")
	if !chunked {
		return c.Value
	}
	n, err := strconv.Atoi(number)
	if err != nil || n > maxCookies {
		return ""
	}
	for i := 1; i < n; i++ {
		if c, err = r.Cookie(chunkName(name, i)); err != nil {
			return ""
		}
		value += c.Value
	}
	return value
}

// safeRedirectPath returns path if it belongs to the web interface, or else /ui. This prevents redirects to other
// sites.
func safeRedirectPath(path string) string {
	if path == "/ui" || strings.HasPrefix(path, "/ui/") || strings.HasPrefix(path, "/ui?") {
		return path
	}
	return "/ui"
}

// signIn asks for a token, and starts a session if the API accepts it.
func (s *Server) signIn(w http.ResponseWriter, r *http.Request) {
	to := safeRedirectPath(r.FormValue("to"))
	if r.Method != http.MethodPost {
		s.showSignIn(w, r, http.StatusOK, signInPage{To: to})
		return
	}
	problem := ""
	token := strings.TrimSpace(r.PostFormValue("token"))
	if _, err := newClient(s.transport(r), token, false).Caller(r.Context()); token == "" {
		problem = "Enter a token."
	} else if hasStatus(err, http.StatusUnauthorized) {
		problem = "The token is not valid, or no longer."
	} else if err != nil {
		problem = problemText(err)
	} else if err := s.sessions.begin(w, token, ""); err != nil {
		problem = err.Error()
	} else {
		http.Redirect(w, r, to, http.StatusSeeOther)
		return
	}
	s.showSignIn(w, r, http.StatusUnauthorized, signInPage{To: to, Problem: problem})
}

// signInPage is the content of the page that asks visitors to sign in.
type signInPage struct {
	To, Problem        string
	Issuer, IssuerPath string
	CanRetrySignOut    bool
	Unended            string // see unendedField
}

// showSignIn shows the ways to sign in, and why the last attempt failed.
func (s *Server) showSignIn(w http.ResponseWriter, r *http.Request, status int, page signInPage) {
	page.Problem = sentence(page.Problem)
	if s.Issuer != nil {
		page.Issuer = s.Issuer.Name()
		page.IssuerPath = issuerPath + "?" + url.Values{"to": {page.To}}.Encode()
	}
	s.render(w, &visit{r: r, ui: s}, status, "sign-in", "Sign in", page)
}

const themeCookie = "perigee-theme"

// setTheme stores whether the visitor prefers dark or light pages.
func (s *Server) setTheme(w http.ResponseWriter, r *http.Request) {
	http.SetCookie(w, &http.Cookie{
		Name:     themeCookie,
		Value:    r.PostFormValue("theme"),
		Path:     s.BasePath + "/",
		MaxAge:   365 * 24 * 3600,
		Secure:   s.TLS,
		SameSite: http.SameSiteLaxMode,
	})
	http.Redirect(w, r, safeRedirectPath(cmp.Or(r.PostFormValue("to"), "/ui")), http.StatusSeeOther)
}

// noteCookie carries the result of an action to the next page.
const noteCookie = "perigee-note"
