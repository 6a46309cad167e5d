// Answers to the exercises in the categories basic, joins, updates and aggregates, by their names at https://pgexercises.com.
// Each is the data of one query or one command, so it can compute nothing in the client, and uses only values from its question.
// One with a `gap` does not count as one query. `sortedBy` lists the result's sort columns if the question leaves ties open.

const ask = (table, select, query = {}) => ({ query: { table, select, ...query } });
const write = (type, table, members) => ({ command: { type, table, ...members } });
const desc = (column) => ({ column, direction: 'desc' });
const during = (from, to) => ({ starttime: { gte: from, lt: to } });
const fullName = (path = '') => ({ concat: [`${path}firstname`, { value: ' ' }, `${path}surname`] });

const cost = { multiply: ['slots', { if: [{ eq: ['memid', 0] }, 'facility.guestcost', 'facility.membercost'] }] };
const tennis = { 'facility.name': { prefix: 'Tennis Court' } };
const byName = ['surname', 'firstname'];
const slots = { groupBy: ['facid'], aggregates: { total: { sum: 'slots' } } };
const revenue = {
  computed: { cost },
  groupBy: ['facility.name'],
  aggregates: { revenue: { sum: 'cost' } },
  orderBy: ['revenue'],
};
const busiest = ask('bookings', ['facid', 'total'], { ...slots, orderBy: [desc('total')], limit: 1 });
const costly = {
  ...ask('bookings', ['who', 'facility.name', 'cost'], {
    computed: { who: fullName('member.'), cost },
    where: { ...during('2012-09-14', '2012-09-15'), cost: { gt: 30 } },
    orderBy: [desc('cost')],
  }),
  sortedBy: [2],
};
const spa = { name: 'Spa', membercost: 20, guestcost: 30, initialoutlay: 100_000, monthlymaintenance: 800 };
const squash = {
  name: 'Squash Court 2',
  membercost: 3.5,
  guestcost: 17.5,
  initialoutlay: 5_000,
  monthlymaintenance: 80,
};
const windowed = { gap: 'needs a window function' };
const ties = 'one query gives these rows, but would miss a tie';

export const answers = {
  'basic/selectall': ask('facilities'),
  'basic/selectspecific': ask('facilities', ['name', 'membercost']),
  'basic/where': ask('facilities', ['*'], { where: { membercost: { gt: 0 } } }),
  'basic/where2': ask('facilities', ['facid', 'name', 'membercost', 'monthlymaintenance'], {
    computed: { low: { lt: ['membercost', { divide: ['monthlymaintenance', 50] }] } },
    where: { membercost: { gt: 0 }, low: true },
  }),
  'basic/where3': ask('facilities', ['*'], { where: { name: { contains: 'Tennis' } } }),
  'basic/where4': ask('facilities', ['*'], { where: { facid: { in: [1, 5] } } }),
  'basic/classify': ask('facilities', ['name', 'cost'], {
    computed: { cost: { if: [{ gt: ['monthlymaintenance', 100] }, { value: 'expensive' }, { value: 'cheap' }] } },
  }),
  'basic/date': ask('members', ['memid', ...byName, 'joindate'], { where: { joindate: { gte: '2012-09-01' } } }),
  'basic/unique': ask('members', ['surname'], { groupBy: ['surname'], orderBy: ['surname'], limit: 10 }),
  'basic/union': { gap: 'needs a union of two tables' },
  'basic/agg': ask('members', ['latest'], { aggregates: { latest: { max: 'joindate' } } }),
  'basic/agg2': {
    ...ask('members', ['firstname', 'surname', 'joindate'], { orderBy: [desc('joindate')], limit: 1 }),
    gap: ties,
  },

  'joins/simplejoin': ask('bookings', ['starttime'], {
    where: { 'member.firstname': 'David', 'member.surname': 'Farrell' },
  }),
  'joins/simplejoin2': {
    ...ask('bookings', ['starttime', 'facility.name'], {
      where: { ...tennis, ...during('2012-09-21', '2012-09-22') },
      orderBy: ['starttime'],
    }),
    sortedBy: [0],
  },
  'joins/self': ask('members', ['firstname', 'surname'], {
    where: { recruits: { some: {} } },
    groupBy: byName,
    orderBy: byName,
  }),
  'joins/self2': ask('members', ['firstname', 'surname', 'recommender.firstname', 'recommender.surname'], {
    orderBy: byName,
  }),
  'joins/threejoin': ask('bookings', ['*'], {
    computed: { who: fullName('member.') },
    where: tennis,
    groupBy: ['who', 'facility.name'],
    orderBy: ['who', 'facility.name'],
  }),
  'joins/threejoin2': costly,
  'joins/sub': ask('members', ['*'], {
    computed: { who: fullName(), by: fullName('recommender.') },
    groupBy: ['who', 'by'],
    orderBy: ['who'],
  }),
  'joins/tjsub': costly,

  'updates/insert': write('Insert', 'facilities', { row: { facid: 9, ...spa } }),
  'updates/insert2': write('InsertMany', 'facilities', {
    rows: [
      { facid: 9, ...spa },
      { facid: 10, ...squash },
    ],
  }),
  // The question asks for the next id to be generated, which the table does.
  'updates/insert3': write('Insert', 'facilities', { row: spa }),
  'updates/update': write('Update', 'facilities', { key: { facid: 1 }, set: { initialoutlay: 10_000 } }),
  'updates/updatemultiple': write('UpdateWhere', 'facilities', {
    where: { name: { prefix: 'Tennis Court' } },
    set: { membercost: 6, guestcost: 30 },
  }),
  'updates/updatecalculated': { gap: 'reads a row to which no reference leads' },
  'updates/delete': write('DeleteWhere', 'bookings', { where: {} }),
  'updates/deletewh': write('Delete', 'members', { key: { memid: 37 } }),
  'updates/deletewh2': write('DeleteWhere', 'members', { where: { bookings: { none: {} } } }),

  'aggregates/count': ask('facilities', ['n'], { aggregates: { n: 'count' } }),
  'aggregates/count2': ask('facilities', ['n'], { where: { guestcost: { gte: 10 } }, aggregates: { n: 'count' } }),
  'aggregates/count3': ask('members', ['memid'], {
    with: { recruits: { count: true } },
    where: { recruits: { gt: 0 } },
  }),
  'aggregates/fachours': ask('bookings', ['*'], slots),
  'aggregates/fachoursbymonth': ask('bookings', ['*'], {
    ...slots,
    where: during('2012-09-01', '2012-10-01'),
    orderBy: ['total'],
  }),
  'aggregates/fachoursbymonth2': ask('bookings', ['*'], {
    ...slots,
    computed: { month: { datePart: ['starttime', 'month'] } },
    where: during('2012-01-01', '2013-01-01'),
    groupBy: ['facid', 'month'],
  }),
  'aggregates/members1': ask('bookings', ['n'], { aggregates: { n: { countDistinct: 'memid' } } }),
  'aggregates/fachours1a': ask('bookings', ['*'], { ...slots, having: { total: { gt: 1_000 } } }),
  'aggregates/facrev': ask('bookings', ['*'], revenue),
  'aggregates/facrev2': ask('bookings', ['*'], { ...revenue, having: { revenue: { lt: 1_000 } } }),
  'aggregates/fachours2': busiest,
  'aggregates/fachoursbymonth3': { gap: 'needs subtotals' },
  'aggregates/fachours3': ask('bookings', ['facid', 'facility.name', 'hours'], {
    groupBy: ['facid', 'facility.name'],
    aggregates: { total: { sum: 'slots' }, hours: { toFixed: [{ divide: ['total', 2] }, 2] } },
  }),
  'aggregates/nbooking': ask('bookings', ['*'], {
    where: { starttime: { gte: '2012-09-01' } },
    groupBy: ['member.surname', 'member.firstname', 'memid'],
    aggregates: { first: { min: 'starttime' } },
    orderBy: ['memid'],
  }),
  'aggregates/countmembers': windowed,
  'aggregates/nummembers': windowed,
  'aggregates/fachours4': { ...busiest, gap: ties },
  'aggregates/rankmembers': windowed,
  'aggregates/facrev3': windowed,
  'aggregates/classify': windowed,
  'aggregates/payback': ask('bookings', ['facility.name', 'months'], {
    computed: { cost },
    groupBy: ['facid', 'facility.name', 'facility.initialoutlay', 'facility.monthlymaintenance'],
    aggregates: {
      revenue: { sum: 'cost' },
      profit: { subtract: [{ divide: ['revenue', 3] }, 'facility.monthlymaintenance'] },
      months: { divide: ['facility.initialoutlay', 'profit'] },
    },
    orderBy: ['facility.name'],
  }),
  'aggregates/rollingavg': windowed,
};
