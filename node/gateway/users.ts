/**
 * Reads the user names and passwords that are configured for the gateways. Passwords are kept in plain text, because a
 * salted hash is not enough to verify an SQS signature or a SCRAM login. A users file must therefore be readable only
 * by its owner.
 */
import { GrapevineError } from '../base/errors.ts'
import { WatchedFiles } from './watched-files.ts'

/** Either an object that maps user names to passwords, or the path of a file with one `NAME:PASSWORD` line per user. */
export type Users = Readonly<Record<string, string>> | string

export type Passwords = ReadonlyMap<string, string>

/** Loads the passwords. If `users` is a path, the file is reloaded whenever it changes. Throws `InvalidOption`. */
export async function passwordsOf(users: Users): Promise<{ readonly value: Passwords } | WatchedFiles<Passwords>> {
  if (typeof users !== 'string') return { value: checked(Object.entries(users)) }
  const parse = ([text = '']: string[]) => checked(entriesIn(text, users))
  return WatchedFiles.read({ paths: [users], option: 'users', isPrivate: true, parse })
}

const hashForms = [
  // The crypt format of mosquitto, htpasswd, NATS and /etc/shadow.
  /^!?\$(\d[a-z]?|apr1|g?y|md5|sha1|scrypt|argon2\w*|bcrypt[\w-]*|pbkdf2[\w-]*)[$,].{20}|^\$[PH]\$.{31}$/,
  // LDAP, htpasswd -s and Spring.
  /^\{(s?sha[\d-]*|s?md5|crypt|bcrypt|scrypt|argon2\w*|pbkdf2[\w-]*)\}./i,
  // Mosquitto's plugins, Django, Werkzeug, PostgreSQL and Kafka.
  /^(pbkdf2\w*|scrypt|argon2|bcrypt\w*|scram-sha-\d+)[$:=].{20}/i,
  // Artemis, Jetty and htdigest.
  /^ENC\(.+\)$|^(MD5|OBF|CRYPT):.{13}|^[^:]+:[\da-f]{32}$/,
]

/** Whether the text is a password's hash in a known notation. As a password, it would admit all who have seen it. */
export function isHash(text: string): boolean {
  return hashForms.some((form) => form.test(text))
}

/** Parses a users file. Spaces around the name and the password are ignored. */
function entriesIn(text: string, path: string): [name: string, password: string][] {
  return text.split(/\r\n?|\n/).flatMap((line, at) => {
    if (/^\s*(#|$)/.test(line)) return []
    // Errors give only the line number, because the line may contain a password.
    const wrong = (why: string) => refusal(`${path}:${at + 1} ${why}`)
    if (line.includes('\0')) throw wrong('has a zero byte: the file is damaged, or is not UTF-8')
    const [name = '', password = ''] = line.split(/:(.*)/s).map((part) => part.trim())
    if (name === '' || password === '') throw wrong('is not NAME:PASSWORD')
    if (isHash(password))
      throw wrong('has a hash, as the password files of mosquitto and htpasswd do: write the passwords themselves')
    if (/\s#/.test(password)) throw wrong('has a # after a space: put comments on separate lines')
    return [[name, password]]
  })
}

function checked(entries: [name: string, password: string][]): Passwords {
  const passwords = new Map<string, string>()
  for (const [name, password] of entries) {
    // A name must not contain whitespace, `:`, `,` or `=`. SQS clients send the name in a header that uses these
    // characters as separators.
    // The text after such a separator may be a password.
    const shown = JSON.stringify(name.replace(/(?<=[\s:,=]).{4,}/s, '…'))
    if (!/^[^\s:,=]{1,128}$/.test(name)) throw refusal(`${shown} is not a valid user name`)
    if (typeof password !== 'string' || password === '') throw refusal(`${name} has no password`)
    if (passwords.has(name)) throw refusal(`${name} is listed twice`)
    passwords.set(name, password)
  }
  if (passwords.size === 0) throw refusal('no users are listed')
  return passwords
}

function refusal(why: string): GrapevineError<'InvalidOption'> {
  return new GrapevineError('InvalidOption', `users: ${why}`, { option: 'users' })
}
