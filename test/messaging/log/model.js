/**
 * A model of the protocol of ordered logs: goes through all runs that fit some bounds, breadth first. Prints how many states there are and `ok`, or one of
 * the shortest runs that break a promise. Numbers in brackets are the rules in docs/internals/logs.md.
 *
 *     node test/messaging/log/model.js                    all scenarios: about a minute, half a GB
 *     node test/messaging/log/model.js --break=stored     the same protocol with a mistake in it; --break=all tries each, --break=list names them
 *     node test/messaging/log/model.js --scenario=three --terms=2 --appends=xyz --writes=slow --gossip=0 --symmetry=0
 *
 * - What was said is never taken back: whoever is to hear it may do so at any later time, twice, or never. So loss, delay, duplicates and another order need
 *   no steps of their own. What a majority has said counts as told to publishers and readers at once, since nobody can be told earlier.
 * - There is no clock. Anybody may claim the lead at any time, and a leader that was paused goes on as if nothing had happened: no lease is relied on.
 * - A crash takes the lead and what was not synced. It may come at any time, any number of times.
 * - x is a plain append. y and z are rivals: each is to be the first under one key, where both are there. All may be asked for again and again, at any leader.
 */
const scenarios = {
  three: { about: 'three replicas, three leaders one after the other, two rivals', terms: 3, appends: 'yz' },
  more: { about: 'two leaders, and three appends', terms: 2, appends: 'xyz' },
  disks: {
    about: 'writes take time: what has come and is not synced is lost in a crash',
    terms: 2,
    appends: 'xy',
    writes: 'slow',
  },
  grow: { about: 'one voter becomes three, at any time', terms: 3, appends: 'yz', voters: 'A', wanted: 'ABC' },
  swap: {
    about: 'one of three voters is replaced by a fourth peer',
    replicas: 4,
    terms: 2,
    appends: 'x',
    voters: 'ABC',
    wanted: 'ABD',
  },
  swaps: {
    about: 'the same with one leader more and no records',
    replicas: 4,
    terms: 3,
    appends: '',
    voters: 'ABC',
    wanted: 'ABD',
  },
  five: { about: 'five replicas', replicas: 5, terms: 2, appends: 'yz' },
  damage: {
    about: 'once a flipped bit takes the last batch from a disk, which looks like a write that was never finished',
    terms: 3,
    appends: 'x',
    flips: 1,
    gossip: 0,
  },
  harm: {
    about: 'the same after one voter has become three, which the damage may hide',
    terms: 3,
    appends: 'x',
    voters: 'A',
    wanted: 'ABC',
    flips: 1,
    flipsLate: 1,
    gossip: 0,
  },
  // Runs only when it is asked for: another minute or two, 2 GB.
  four: { about: 'four leaders one after the other', terms: 4, appends: 'x', gossip: 0, isLong: true },
}

const mistakes = {
  ignorant: ['three', 'counts votes of those who know more, and does not fetch that first'],
  copies: [
    'four',
    "commits an entry of an older term once a majority has that, before it has the new leader's opening",
  ],
  lease: ['three', 'a leader confirms what is on its own disk, since its lease has not run out by its own clock'],
  unsynced: ['three', 'says its vote before that is synced'],
  short: ['three', 'begins the new feed behind what it knows to be committed, not behind all it holds'],
  unchecked: ['three', 'a new leader checks what is expected against its own feed only'],
  stored: ['three', 'says `held` of an older feed after it has voted, as `stored` is said today'],
  late: ['disks', 'looks at its promise when a batch comes, not when it says `held`'],
  early: ['disks', 'says `held` before the batch is synced'],
  torn: ['damage', 'votes as if what was cut off at the end of its log had never been there'],
  gap: ['three', 'says `held` of the new feed while it lacks what lies before, as `stored` is said of each feed'],
  strangers: [
    'five',
    'the leader is elected by all members of a group, of whom only A, B and C are voters of the partition',
  ],
  longest: ['three', 'whoever has more records knows more, whatever their terms'],
  twice: ['three', 'a new leader does not know what others have appended for a publisher, which asks again'],
  refused: ['three', 'refuses a rival on account of an entry that is not committed'],
  number: ['three', 'a reader takes the committed offset for a number, and reads up to there in what it holds itself'],
  forgotten: ['harm', 'a replica that lost an opening with other voters goes by those before'],
  claims: ['grow', 'goes on to claim a term whose leader it has heard'],
  newlist: ['grow', 'other voters count as soon as a majority of them knows, whatever those before know'],
  forgets: ['grow', 'a new leader takes a change of voters for done that its predecessor had only begun'],
  whole: ['damage', 'a damaged replica counts as whole again once it has a base, though others may lack what it lost'],
  hasty: ['three', 'a base contains what its replica holds, committed or not, and whoever takes it over reads that'],
}

/** What has to come about for `ok` to be worth something. */
const sights = [
  'an old leader goes on beside a new one',
  'records are void',
  'a rival is refused',
  'other voters have taken over',
]

const flags = Object.fromEntries(
  process.argv.slice(2).map((flag) => {
    const [name, value = ''] = flag.replace(/^--/, '').split('=')
    return [name, /^\d+$/.test(value) ? +value : value]
  }),
)
const names = 'ABCDE'
const maskOf = (letters) => [...letters].reduce((mask, letter) => mask | (1 << names.indexOf(letter)), 0)
const sizeOf = (mask) => {
  let size = 0
  for (let rest = mask; rest > 0; rest &= rest - 1) size++
  return size
}
const isMajority = (mask, list) => 2 * sizeOf(mask & list) > sizeOf(list)

/** A position, `term:seq`, is one number, so that the later one is the greater. */
const at = (term, seq) => term * 8 + seq
const termOf = (position) => position >> 3
const seqOf = (position) => position & 7
const words = (position) => `${termOf(position)}:${seqOf(position)}`

/** The protocol: a state is a row of bytes, and `moves` tells each that may follow. */
function modelOf(
  { replicas = 3, terms, appends, voters, wanted = voters, writes = 'quick', gossip = 1, flips = 0, flipsLate = 0 },
  mistake,
) {
  const everybody = (1 << replicas) - 1
  // Within these bounds, `gap` and `longest` do no harm beside a replica that remembers: they are tried without.
  const remembers = !['forgotten', 'gap', 'longest'].includes(mistake)
  const rivals = [1 + appends.indexOf('y'), 1 + appends.indexOf('z')]
  const rivalOf = (append) => (rivals.includes(append) && !rivals.includes(0) ? rivals[0] + rivals[1] - append : 0)

  // Of each feed: its leader (1 for A), whether that still takes itself for it, the position it goes on behind, its voters and those before, up to where its
  // log is told to be committed (0: not even the opening; else 1 + records), and its own records.
  const [leader, leads, after, list, before, told, records] = [0, 1, 2, 3, 4, 5, 6]
  const feedBytes = records + appends.length
  const feed = (term) => (term - 1) * feedBytes
  /** In place of a leader: there are two. */
  const two = 7

  // Of each replica: the term it has promised, the same on its disk, its position, that of what is being written, whether it may have held more, who votes
  // for it, and up to where it has said to hold each feed.
  const [promised, kept, held, coming, unsure, votes, said] = [0, 1, 2, 3, 4, 5, 5]
  const replicaBytes = said + 1 + terms
  const replica = (i) => terms * feedBytes + i * replicaBytes
  const wish = replica(replicas)
  const refused = wish + 1
  const flipped = refused + 1
  const bytes = flipped + 1

  const countIn = (s, term) => {
    let count = 0
    while (count < appends.length && s[feed(term) + records + count] > 0) count++
    return count
  }
  const endOf = (s, term) => at(term, 1 + countIn(s, term))

  /** The log that ends at a position: its feed up to there, behind the log that its opening names (1). */
  function logOf(s, position, log = []) {
    if (position === 0) return log
    const its = feed(termOf(position))
    logOf(s, s[its + after], log)
    for (let i = 0; i < seqOf(position) - 1; i++) log.push(s[its + records + i])
    return log
  }

  /** Whether a batch is in the log that ends there. */
  function isIn(s, position, end) {
    let last = end
    while (termOf(last) > termOf(position)) last = s[feed(termOf(last)) + after]
    return termOf(last) === termOf(position) && last >= position
  }

  /** The batch that has this offset in the log that ends there. */
  function placeOf(s, offset, end) {
    let place = end
    while (logOf(s, place).length > offset + 1 || seqOf(place) === 1)
      place = seqOf(place) > 1 ? place - 1 : s[feed(termOf(place)) + after]
    return place
  }

  /** Of which replicas that is true, as bits. */
  const those = (isTrue) => {
    let mask = 0
    for (let i = 0; i < replicas; i++) if (isTrue(replica(i))) mask |= 1 << i
    return mask
  }

  /** It follows nobody of an earlier term any more (2): what it led or claimed is over. */
  function promise(s, i, term) {
    const its = replica(i)
    s[its + promised] = term
    if (mistake !== 'unsynced') s[its + kept] = term
    s[its + votes] = 0
    for (let earlier = 1; earlier < term; earlier++)
      if (s[feed(earlier) + leader] === i + 1) s[feed(earlier) + leads] = 0
  }

  /** What it holds up to there is synced, and it says so if it still may (5). With that it gives up its own claim to the term (3). */
  function say(s, i, position) {
    const its = replica(i)
    const term = termOf(position)
    const isLate = term < s[its + promised]
    if (isLate && mistake !== 'stored' && mistake !== 'late') return
    if (term > s[its + promised]) promise(s, i, term)
    if (!isLate) s[its + kept] = term
    // All that its leader has made by now: it cannot have held more (10).
    if (!isLate && s[feed(term) + leads] && position === endOf(s, term)) s[its + unsure] = 0
    if (!isLate && mistake !== 'claims') s[its + votes] = 0
    s[its + said + term] = Math.max(s[its + said + term], seqOf(position))
  }

  /** How much of a feed is committed: what a majority of its voters has said to hold (6), and of those before as well where that is the opening (9). */
  function committedIn(s, term) {
    const its = feed(term)
    for (let seq = 1; seq <= 1 + countIn(s, term); seq++) {
      const mask = those((other) => s[other + said + term] >= seq)
      const isOpen = seq > 1 || mistake === 'newlist' || isMajority(mask, s[its + before])
      if (!isOpen || !isMajority(mask, s[its + list])) return seq - 1
    }
    return 1 + countIn(s, term)
  }

  /** What can be told to publishers and readers by now (7). */
  function tell(s) {
    for (let term = 1; term <= terms; term++) {
      const its = feed(term)
      if (s[its + leader] === 0) continue
      const seq = committedIn(s, term)
      if (seq > 0) s[its + told] = Math.max(s[its + told], 1 + logOf(s, at(term, seq)).length)
      if (s[its + leads] === 0) continue
      const own = s[replica(s[its + leader] - 1) + held]
      if (mistake === 'lease' && termOf(own) === term) s[its + told] = Math.max(s[its + told], 1 + logOf(s, own).length)
      if (mistake === 'copies') tellCopies(s, term)
    }
  }

  /** The mistake of section 5.4.2 of the Raft paper. */
  function tellCopies(s, term) {
    const its = feed(term)
    for (let offset = 0; offset < logOf(s, endOf(s, term)).length; offset++) {
      const place = placeOf(s, offset, endOf(s, term))
      const mask = those((other) => s[other + promised] <= term && isIn(s, place, s[other + held]))
      if (!isMajority(mask, s[its + list])) return
      s[its + told] = Math.max(s[its + told], 2 + offset)
    }
  }

  const n = new Uint8Array(bytes)
  let tells = false
  let take

  /** The next state is in `n`. */
  function moved(text) {
    tell(n)
    take(n, text)
  }

  /** Whose votes may be needed by somebody with this position. */
  function electorsOf(s, position) {
    if (mistake === 'strangers') return everybody
    return position === 0 ? 0 : s[feed(termOf(position)) + list] | s[feed(termOf(position)) + before]
  }

  /** The opening of the newest feed that a replica has said to hold, as it remembers with its promise: after damage it may be gone (10). */
  function knownBy(s, i) {
    for (let term = terms; term > 0; term--) if (s[replica(i) + said + term] > 0) return at(term, 1)
    return 0
  }

  function claim(s, i) {
    const its = replica(i)
    const term = s[its + promised] + 1
    if (term > terms || !(electorsOf(s, s[its + held]) & (1 << i))) return
    n.set(s)
    promise(n, i, term)
    n[its + votes] = 1 << i
    moved(tells && `${names[i]} claims term ${term}`)
  }

  /** One vote a term (2). Whoever hears that its voter holds more fetches that before it counts the vote (3). */
  function vote(s, i, by) {
    const [its, other] = [replica(i), replica(by)]
    const term = s[its + promised]
    if (by === i || s[other + promised] >= term || !(electorsOf(s, s[its + held]) & (1 << by))) return
    n.set(s)
    promise(n, by, term)
    moved(tells && `${names[by]} votes for ${names[i]} in term ${term}, which does not hear it`)
    n.set(s)
    promise(n, by, term)
    n[its + votes] |= 1 << by
    const [mine, theirs] = [s[its + held], s[other + held]]
    const isMore = mistake === 'longest' ? logOf(s, theirs).length > logOf(s, mine).length : theirs > mine
    if (isMore && mistake !== 'ignorant') n[its + held] = theirs
    if (n[its + held] < knownBy(s, by) && remembers) return
    const how = n[its + held] > mine ? `, which fetches up to ${words(theirs)} first` : ''
    moved(tells && `${names[by]} votes for ${names[i]} in term ${term}${how}`)
  }

  /** Where the voters are settled, the new feed may name others (9). */
  function lead(s, i) {
    const its = replica(i)
    if (s[its + held] < knownBy(s, i) && remembers) return
    const mine = feed(termOf(s[its + held]))
    const [now, past] = [s[mine + list], s[mine + before]]
    // Who may have held more counts only where nobody is missing (10).
    const sure = s[its + votes] & those((other) => s[other + unsure] === 0 || mistake === 'torn')
    const has = (voters) => isMajority(sure, voters) || (s[its + votes] & voters) === voters
    if (mistake === 'strangers') {
      if (has(everybody)) open(s, i, now, now)
      return
    }
    const isSettled = s[mine + told] > 0 || mistake === 'forgets'
    if (isSettled && has(now)) open(s, i, now, now)
    if (isSettled && has(now) && s[wish] !== now) open(s, i, s[wish], now)
    // Whoever does not know that they are needs those before as well, and names them again.
    if (has(now) && has(past) && (!isSettled || past !== now)) open(s, i, now, past)
  }

  /** The new feed goes on behind all that its leader holds (4). */
  function open(s, i, voters, past) {
    const its = replica(i)
    const term = s[its + promised]
    const mine = feed(term)
    let from = s[its + held]
    const known = Math.max(...Array.from({ length: term - 1 }, (_, t) => s[feed(t + 1) + told]))
    if (mistake === 'short')
      while (logOf(s, from).length > known - 1) from = seqOf(from) > 1 ? from - 1 : s[feed(termOf(from)) + after]
    n.set(s)
    n[its + votes] = 0
    if (s[mine + leader] > 0) n[mine + leader] = two
    else n.set([i + 1, 1, from, voters, past], mine)
    const who = voters === past ? '' : `, with the voters ${[...names].filter((_, v) => voters & (1 << v)).join('')}`
    moved(tells && `${names[i]} leads term ${term}: its feed goes on behind ${words(from)}${who}`)
  }

  /** Any batch may come, from anybody, also of old feeds (`gossip`). What is lacking before an opening is fetched along with it. */
  function store(s, i) {
    const its = replica(i)
    const newest = Math.max(s[its + held], s[its + coming])
    for (let term = Math.max(1, termOf(newest)); term <= terms; term++) {
      const position = term === termOf(newest) ? newest + 1 : at(term, 1)
      if (s[feed(term) + leader] === 0 || position > endOf(s, term)) continue
      if (seqOf(position) === 1 && s[feed(term) + after] > newest) {
        if (mistake === 'gap') skip(s, i, term)
        continue
      }
      if (term < s[its + promised] && (!gossip || mistake === 'late') && !isWanted(s, position)) continue
      n.set(s)
      if (writes === 'slow') {
        n[its + coming] = position
        if (mistake === 'early') say(n, i, position)
      } else {
        n[its + held] = position
        say(n, i, position)
      }
      moved(tells && `${names[i]} ${writes === 'slow' ? 'receives' : 'stores'} ${words(position)}`)
    }
  }

  /** Instead of all batches up to a committed one, a replica may take over their result from another, a base (11). */
  function takeBase(s, i) {
    const its = replica(i)
    const newest = Math.max(s[its + held], s[its + coming])
    for (let term = Math.max(1, termOf(newest)); term <= terms; term++) {
      if (s[feed(term) + leader] === 0) continue
      const last = mistake === 'hasty' ? 1 + countIn(s, term) : committedIn(s, term)
      for (let position = at(term, last); position > at(term, 0); position--) {
        if (position < newest || (position === newest && mistake !== 'whole')) break
        if (those((other) => isIn(s, position, s[other + held])) === 0) continue
        n.set(s)
        if (mistake === 'whole') n[its + unsure] = 0
        if (mistake === 'hasty') n[feed(term) + told] = Math.max(s[feed(term) + told], 1 + logOf(s, position).length)
        if (writes === 'slow') n[its + coming] = position
        else {
          n[its + held] = position
          say(n, i, position)
        }
        moved(tells && `${names[i]} takes over a base that ends at ${words(position)}`)
      }
    }
  }

  /** Whether it lies in the log of a later feed. */
  function isWanted(s, position) {
    for (let term = termOf(position) + 1; term <= terms; term++)
      if (s[feed(term) + leader] > 0 && isIn(s, position, s[feed(term) + after])) return true
    return false
  }

  /** The mistake `gap`: it has the batch, and its position stays where it was. */
  function skip(s, i, term) {
    const its = replica(i)
    if (term < s[its + promised] || s[its + said + term] > countIn(s, term)) return
    n.set(s)
    if (term > s[its + promised]) promise(n, i, term)
    n[its + said + term]++
    moved(tells && `${names[i]} stores ${term}:${n[its + said + term]}, and lacks what lies before`)
  }

  function sync(s, i) {
    const its = replica(i)
    if (s[its + coming] === 0) return
    n.set(s)
    // It may have fetched more meanwhile: what it holds never goes back.
    n[its + held] = Math.max(s[its + held], s[its + coming])
    n[its + coming] = 0
    say(n, i, n[its + held])
    moved(tells && `${names[i]} has synced ${words(s[its + coming])}`)
  }

  const ledBy = (s, i) => {
    for (let term = terms; term > 0; term--) if (s[feed(term) + leader] === i + 1 && s[feed(term) + leads]) return term
    return 0
  }

  const isFollowed = (s, term) => {
    for (let later = term + 1; later <= terms; later++) if (s[feed(later) + leader] > 0) return true
    return false
  }

  function crash(s, i) {
    const its = replica(i)
    const term = ledBy(s, i)
    if (term === 0 && s[its + votes] === 0 && s[its + coming] === 0 && s[its + kept] === s[its + promised]) return
    n.set(s)
    n[its + votes] = 0
    n[its + coming] = 0
    n[its + promised] = s[its + kept]
    if (term > 0) n[feed(term) + leads] = 0
    moved(tells && `${names[i]} crashes and starts again`)
  }

  /** Whether the voters that are wanted have taken over. */
  const isGrown = (s) => {
    for (let term = 1; term <= terms; term++)
      if (s[feed(term) + told] > 0 && s[feed(term) + list] === s[wish]) return true
    return false
  }

  /** A flipped bit in the last batch looks like a write that was never finished, and is cut off. */
  function damage(s, i) {
    const its = replica(i)
    const last = s[its + held]
    if (s[flipped] >= flips || last === 0) return
    if (flipsLate && !isGrown(s)) return
    n.set(s)
    n[flipped]++
    n[its + held] = seqOf(last) > 1 ? last - 1 : s[feed(termOf(last)) + after]
    n[its + unsure] = 1
    n[its + votes] = 0
    n[its + coming] = 0
    if (ledBy(s, i) > 0) n[feed(ledBy(s, i)) + leads] = 0
    moved(tells && `${names[i]} crashes, and has lost ${words(last)} when it starts again`)
  }

  /** First whether it is there already, then what it expects, both in all that the leader has; refused only for what is committed (8). */
  function append(s, i) {
    const term = ledBy(s, i)
    if (term === 0) return
    const its = feed(term)
    const log = logOf(s, endOf(s, term))
    const own = log.slice(log.length - countIn(s, term))
    for (let asked = 1; asked <= appends.length; asked++) {
      const rival = rivalOf(asked)
      if ((mistake === 'twice' ? own : log).includes(asked)) continue
      const isLate = isFollowed(s, term)
      const who = `${names[i]}${isLate ? `, which still takes itself for the leader of term ${term},` : ''}`
      if (rival > 0 && (mistake === 'unchecked' ? own : log).includes(rival)) {
        const isSure = mistake === 'refused' || log.slice(0, Math.max(0, s[its + told] - 1)).includes(rival)
        if (!isSure || s[refused] & (1 << asked)) continue
        n.set(s)
        n[refused] |= 1 << asked
        moved(tells && `${who} refuses ${appends[asked - 1]}`)
      } else if (own.length < appends.length) {
        n.set(s)
        n[its + records + own.length] = asked
        moved(tells && `${who} appends ${appends[asked - 1]} as ${term}:${own.length + 2}`)
      }
    }
  }

  /** Calls `next` with each state that may follow; it is overwritten afterwards. */
  function moves(s, next, isTold = false) {
    take = next
    tells = isTold
    for (let i = 0; i < replicas; i++) {
      claim(s, i)
      if (s[replica(i) + votes] > 0) {
        for (let by = 0; by < replicas; by++) vote(s, i, by)
        lead(s, i)
      }
      store(s, i)
      takeBase(s, i)
      sync(s, i)
      crash(s, i)
      damage(s, i)
      append(s, i)
    }
  }

  /** The promise that a state breaks, if it does. */
  function wrongIn(s) {
    const say = (append) => (append ? appends[append - 1] : 'nothing')
    let confirmed = []
    for (let term = 1; term <= terms; term++) {
      const its = feed(term)
      if (s[its + leader] === 0) continue
      if (s[its + leader] === two) return `term ${term} has two leaders`
      const log = logOf(s, endOf(s, term))
      // So nothing is lost or replaced, and readers of any two terms see the same at one offset.
      const offset = confirmed.findIndex((append, i) => log[i] !== append)
      if (offset >= 0)
        return `${say(confirmed[offset])} is committed at offset ${offset}, and the leader of term ${term} has ${say(log[offset])} there`
      if (s[its + told] > 1 + confirmed.length) confirmed = log.slice(0, s[its + told] - 1)
      // Only where nothing else is wrong: it would hide what comes of that.
      if (mistake === undefined && s[flipped] === 0 && s[its + told] > 1) {
        const place = placeOf(s, s[its + told] - 2, endOf(s, term))
        const having = those((other) => isIn(s, place, s[other + held]))
        if (!isMajority(having, s[its + list]))
          return `${words(place)} is confirmed, and not on the disks of a majority`
      }
    }
    if (!rivals.includes(0) && rivals.every((rival) => confirmed.includes(rival))) return 'both rivals were confirmed'
    const double = confirmed.find((append, i) => confirmed.indexOf(append) < i)
    if (double) return `${say(double)} was asked for once, and is committed twice`
    const taken = confirmed.find((append) => s[refused] & (1 << append))
    if (taken) return `${say(taken)} was refused, and is committed`
    if (mistake === 'number') return misreadIn(s, confirmed)
  }

  function misreadIn(s, confirmed) {
    for (let i = 0; i < replicas; i++) {
      const own = logOf(s, s[replica(i) + held]).slice(0, confirmed.length)
      const offset = own.findIndex((append, at) => append !== confirmed[at])
      if (offset >= 0)
        return `a reader at ${names[i]} sees ${appends[own[offset] - 1]} at offset ${offset}, others ${appends[confirmed[offset] - 1]}`
    }
  }

  /** As bits, in the order of `sights`. */
  function sightsIn(s) {
    let [newest, leading, isVoid, isChanged] = [0, 0, false, false]
    for (let term = 1; term <= terms; term++) {
      const its = feed(term)
      if (s[its + told] > 0) newest = term
      leading += s[its + leads]
      if (s[its + told] > 0 && s[its + list] !== s[its + before]) isChanged = true
    }
    for (let term = 1; term < newest; term++)
      if (s[feed(term) + leader] > 0 && !isIn(s, endOf(s, term), endOf(s, newest))) isVoid = true
    return (leading > 1) | (isVoid << 1) | ((s[refused] > 0) << 2) | (isChanged << 3)
  }

  const first = new Uint8Array(bytes)
  const voting = voters ? maskOf(voters) : mistake === 'strangers' ? maskOf('ABC') : everybody
  first.set([1, 1, 0, voting, voting], feed(1))
  first[wish] = wanted ? maskOf(wanted) : voting
  for (let i = 0; i < replicas; i++) {
    if (!(voting & (1 << i))) continue
    first[replica(i) + held] = at(1, 1)
    say(first, i, at(1, 1))
  }
  tell(first)

  /** The same state with replica `i` as number `to[i]`. */
  function renamed(s, to, out) {
    const mask = (old) => {
      let now = 0
      for (let i = 0; i < replicas; i++) if (old & (1 << i)) now |= 1 << to[i]
      return now
    }
    out.set(s)
    for (let i = 0; i < replicas; i++) {
      const [from, its] = [replica(i), replica(to[i])]
      for (let k = 0; k < replicaBytes; k++) out[its + k] = s[from + k]
      out[its + votes] = mask(s[from + votes])
    }
    for (let term = 1; term <= terms; term++) {
      const its = feed(term)
      if (s[its + leader] > 0 && s[its + leader] < two) out[its + leader] = 1 + to[s[its + leader] - 1]
      out[its + list] = mask(s[its + list])
      out[its + before] = mask(s[its + before])
    }
    out[wish] = mask(s[wish])
    return out
  }

  /** What tells a replica from others, whatever their names. */
  function looksOf(s, i) {
    const its = replica(i)
    let looks = (s[its + promised] * 64 + s[its + held]) * 64 + s[its + coming]
    for (let term = 1; term <= terms; term++) {
      const of = feed(term)
      const roles = (s[of + leader] === i + 1) * 4 + ((s[of + list] >> i) & 1) * 2 + ((s[of + before] >> i) & 1)
      looks = looks * 64 + s[its + said + term] * 8 + roles
    }
    return looks * 8 + ((s[wish] >> i) & 1) * 4 + (s[its + votes] > 0) * 2 + s[its + unsure]
  }

  const [looks, to, spare] = [new Float64Array(replicas), new Uint8Array(replicas), new Uint8Array(bytes)]

  /** Replicas are alike: of states that differ in names alone mostly one is kept. */
  function sorted(s) {
    for (let i = 0; i < replicas; i++) looks[i] = looksOf(s, i)
    let isSorted = true
    for (let i = 0; i < replicas; i++) {
      to[i] = 0
      for (let other = 0; other < replicas; other++)
        if (looks[other] < looks[i] || (looks[other] === looks[i] && other < i)) to[i]++
      if (to[i] !== i) isSorted = false
    }
    return isSorted ? s : renamed(s, to, spare)
  }

  return { bytes, replicas, first, moves, wrongIn, sightsIn, sorted, renamed }
}

/** All states that were seen, byte for byte, each with the one it was reached from. */
class Seen {
  count = 0
  #bytes
  #room = 1 << 16
  #states
  #parents = new Uint32Array(this.#room)
  #hashes = new Uint32Array(this.#room)
  #slots = new Uint32Array(2 * this.#room)

  constructor(bytes) {
    this.#bytes = bytes
    this.#states = new Uint8Array(this.#room * bytes)
  }

  at(index) {
    return this.#states.subarray(index * this.#bytes, (index + 1) * this.#bytes)
  }

  pathTo(index) {
    const path = []
    for (let i = index; i > 0; i = this.#parents[i]) path.unshift(i)
    return path
  }

  /** False where it is known. */
  add(s, parent) {
    const hash = this.#hashOf(s)
    if (this.count === this.#room) this.#grow()
    const last = this.#slots.length - 1
    let slot = hash & last
    for (; this.#slots[slot] > 0; slot = (slot + 1) & last) {
      const known = this.#slots[slot] - 1
      if (this.#hashes[known] === hash && this.#isSame(known, s)) return false
    }
    this.#states.set(s, this.count * this.#bytes)
    this.#parents[this.count] = parent
    this.#hashes[this.count] = hash
    this.#slots[slot] = ++this.count
    return true
  }

  #isSame(known, s) {
    const from = known * this.#bytes
    for (let i = 0; i < this.#bytes; i++) if (this.#states[from + i] !== s[i]) return false
    return true
  }

  /** FNV-1a, then the finalizer of MurmurHash3. */
  #hashOf(s) {
    let hash = 0x811c9dc5
    for (let i = 0; i < this.#bytes; i++) hash = Math.imul(hash ^ s[i], 0x01000193)
    hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
    hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
    return (hash ^ (hash >>> 16)) >>> 0
  }

  #grow() {
    const larger = (old, Type) => {
      const array = new Type(2 * old.length)
      array.set(old)
      return array
    }
    this.#room *= 2
    this.#states = larger(this.#states, Uint8Array)
    this.#parents = larger(this.#parents, Uint32Array)
    this.#hashes = larger(this.#hashes, Uint32Array)
    this.#slots = new Uint32Array(2 * this.#room)
    for (let i = 0; i < this.count; i++) {
      let slot = this.#hashes[i] & (this.#slots.length - 1)
      while (this.#slots[slot] > 0) slot = (slot + 1) & (this.#slots.length - 1)
      this.#slots[slot] = i + 1
    }
  }
}

/** Some 4 GB. */
const statesMax = 6e7

/** Breadth first, so that the first state found to be wrong is one of the nearest. */
function search(bounds, mistake) {
  const model = modelOf(bounds, mistake)
  const keep = (bounds.symmetry ?? 1) ? model.sorted : (s) => s
  const seen = new Seen(model.bytes)
  const s = new Uint8Array(model.bytes)
  const counts = sights.map(() => 0)
  let wrong
  let from = 0
  const take = (next) => {
    if (wrong !== undefined || !seen.add(keep(next), from)) return
    wrong = model.wrongIn(next)
    const seenHere = model.sightsIn(next)
    for (let i = 0; i < counts.length; i++) counts[i] += (seenHere >> i) & 1
  }
  seen.add(keep(model.first), 0)
  for (; from < seen.count && seen.count < statesMax && wrong === undefined; from++) {
    s.set(seen.at(from))
    model.moves(s, take)
  }
  return { states: seen.count, isAll: from === seen.count, counts, ...(wrong && runTo(model, seen)) }
}

/** The steps to the last state, in words: replicas keep their names on the way, which states that were kept do not. */
function runTo(model, seen) {
  const orders = ordersOf([...Array(model.replicas).keys()])
  const spare = new Uint8Array(model.bytes)
  let s = model.first
  const run = seen.pathTo(seen.count - 1).map((index) => {
    const goal = seen.at(index)
    const isGoal = (next) => orders.some((to) => Buffer.compare(model.renamed(next, to, spare), goal) === 0)
    let step
    const take = (next, text) => {
      if (step === undefined && isGoal(next)) step = { text, next: next.slice() }
    }
    model.moves(s, take, true)
    s = step.next
    return step.text
  })
  return { run, wrong: model.wrongIn(s) }
}

function ordersOf(list) {
  if (list.length < 2) return [list]
  return list.flatMap((each) => ordersOf(list.filter((other) => other !== each)).map((rest) => [each, ...rest]))
}

/** Whether something is wrong. */
function report(name, mistake) {
  const began = Date.now()
  const { states, isAll, counts, wrong, run = [] } = search({ ...scenarios[name], ...flags }, mistake)
  const seconds = ((Date.now() - began) / 1000).toFixed(1)
  const verdict = wrong ?? (isAll ? 'ok' : 'too many to see all; nothing wrong in these')
  console.log(mistake ? `${mistake}: ${mistakes[mistake][1]}` : `${name}: ${scenarios[name].about}`)
  console.log(`  ${states.toLocaleString('en')} states, ${seconds} s: ${verdict}`)
  for (const [i, text] of run.entries()) console.log(`  ${String(i + 1).padStart(2)}. ${text}`)
  for (const [i, count] of counts.entries())
    if (wrong === undefined && count > 0) console.log(`  ${count.toLocaleString('en').padStart(11)} where ${sights[i]}`)
  return wrong !== undefined
}

/** How many are wrong; of all mistakes, how many are not found. */
function main({ scenario, break: mistake }) {
  if (scenario !== undefined && !(scenario in scenarios))
    throw new Error(`scenarios: ${Object.keys(scenarios).join(', ')}`)
  if (mistake === undefined) {
    const chosen = scenario ? [scenario] : Object.keys(scenarios).filter((name) => !scenarios[name].isLong)
    return chosen.filter((name) => report(name)).length
  }
  if (mistake in mistakes) return report(scenario ?? mistakes[mistake][0], mistake) ? 1 : 0
  if (mistake !== 'all') {
    for (const [name, [, about]] of Object.entries(mistakes)) console.log(`${name.padEnd(10)} ${about}`)
    return mistake === 'list' ? 0 : 1
  }
  const missed = Object.keys(mistakes).filter((name) => !report(mistakes[name][0], name))
  console.log(missed.length === 0 ? `all ${Object.keys(mistakes).length} are found` : `not found: ${missed.join(', ')}`)
  return missed.length
}

process.exitCode = Math.sign(main(flags))
