// The questions of chinook.mjs. `ask` gets a function that runs a query and returns its rows. `gap` says why the result of one
// query is not the answer. In SQL, a column named `nested` holds JSON.

const desc = (column) => ({ column, direction: 'desc' });
/** Whole cents as the text of a decimal. */
const money = (cents) => `rtrim(rtrim(printf('%d.%02d', ${cents} / 100, ${cents} % 100), '0'), '.')`;
const inYear = (year) => ({ gte: new Date(Date.UTC(year, 0)), lt: new Date(Date.UTC(year + 1, 0)) });
const sold = 'InvoiceLine l join Track t using (TrackId)';
const count = { n: 'count' };

export const questions = [
  {
    text: 'What is on invoice 98, who bought it, and who is their agent?',
    ask: (query) =>
      query('Invoice', {
        where: { InvoiceId: 98 },
        select: ['InvoiceDate', 'Total', 'customer.LastName', 'customer.agent.LastName'],
        with: { lines: { select: ['track.Name', 'track.album.artist.Name', 'UnitPrice'] } },
      }),
    sql: `select InvoiceDate, ${money('Total')} total, c.LastName, e.LastName agent,
        (select json_group_array(json_array(Name, artist, price)) from (
          select t.Name, r.Name artist, ${money('l.UnitPrice')} price from ${sold} join Album using (AlbumId)
          join Artist r using (ArtistId) where InvoiceId = i.InvoiceId order by InvoiceLineId)) nested
      from Invoice i join Customer c using (CustomerId) join Employee e on EmployeeId = SupportRepId where InvoiceId = 98`,
  },
  {
    // Every line has the quantity 1. An aggregate could not multiply it by the price.
    text: 'Which ten artists earned the most?',
    ask: (query) =>
      query('InvoiceLine', {
        groupBy: ['track.album.artist.Name'],
        aggregates: { revenue: { sum: 'UnitPrice' } },
        orderBy: [desc('revenue')],
        limit: 10,
      }),
    sql: `select r.Name, ${money('sum(l.UnitPrice * Quantity)')} revenue from ${sold} join Album using (AlbumId) join Artist r using (ArtistId)
      group by 1 order by sum(l.UnitPrice * Quantity) desc, 1 desc limit 10`,
  },
  {
    text: 'How much did each agent sell in each year?',
    ask: (query) =>
      query('Invoice', {
        groupBy: ['customer.agent.LastName', { column: 'InvoiceDate', unit: 'year' }],
        aggregates: { revenue: { sum: 'Total' } },
      }),
    sql: `select e.LastName, datetime(InvoiceDate, 'start of year') year, ${money('sum(Total)')} revenue
      from Invoice join Customer using (CustomerId) join Employee e on EmployeeId = SupportRepId group by 1, 2 order by 1, 2`,
  },
  {
    text: 'Which months brought in more than 40?',
    ask: (query) =>
      query('Invoice', {
        groupBy: [{ column: 'InvoiceDate', unit: 'month', as: 'month' }],
        aggregates: { revenue: { sum: 'Total' } },
        having: { revenue: { gt: 40 } },
      }),
    sql: `select datetime(InvoiceDate, 'start of month') month, ${money('sum(Total)')} revenue from Invoice
      group by 1 having sum(Total) > 4000 order by 1`,
  },
  {
    text: 'Which artists have no album?',
    ask: (query) => query('Artist', { where: { albums: { none: {} } }, select: ['Name'] }),
    sql: 'select Name from Artist where ArtistId not in (select ArtistId from Album) order by ArtistId',
  },
  {
    text: 'How many tracks of each genre have never been sold?',
    ask: (query) => query('Track', { where: { sales: { none: {} } }, groupBy: ['genre.Name'], aggregates: count }),
    sql: `select g.Name, count(*) n from Track join Genre g using (GenreId)
      where TrackId not in (select TrackId from InvoiceLine) group by 1 order by 1`,
  },
  {
    text: 'Which customers have bought jazz, but never blues?',
    ask(query) {
      const withGenre = (name) => ({ lines: { some: { 'track.genre.Name': name } } });
      const where = { and: [{ invoices: { some: withGenre('Jazz') } }, { invoices: { none: withGenre('Blues') } }] };
      return query('Customer', { where, select: ['Email'] });
    },
    sql: `with bought as (select CustomerId, g.Name from ${sold} join Genre g using (GenreId) join Invoice using (InvoiceId))
      select Email from Customer where CustomerId in (
        select CustomerId from bought where Name = 'Jazz' except select CustomerId from bought where Name = 'Blues')
      order by CustomerId`,
  },
  {
    text: "Who is each employee's manager, and the manager's manager?",
    ask: (query) =>
      query('Employee', {
        select: ['LastName', 'manager.LastName', 'manager.manager.LastName'],
        orderBy: ['manager.LastName'],
      }),
    sql: `select e.LastName, m.LastName manager, top.LastName top from Employee e left join Employee m on m.EmployeeId = e.ReportsTo
      left join Employee top on top.EmployeeId = m.ReportsTo order by 2, e.EmployeeId`,
  },
  {
    text: 'What are the three longest tracks of each album by Queen?',
    ask: (query) =>
      query('Album', {
        where: { 'artist.Name': 'Queen' },
        select: ['Title'],
        with: { tracks: { select: ['Name', 'Milliseconds'], orderBy: [desc('Milliseconds')], limit: 3 } },
      }),
    sql: `select Title, (select json_group_array(json_array(Name, Milliseconds)) from (
          select * from Track where AlbumId = a.AlbumId order by Milliseconds desc, TrackId desc limit 3)) nested
      from Album a join Artist using (ArtistId) where Name = 'Queen' order by AlbumId`,
  },
  {
    text: 'What is the latest invoice of each customer in Brazil?',
    ask: (query) =>
      query('Customer', {
        where: { Country: 'Brazil' },
        select: ['LastName'],
        with: { invoices: { select: ['InvoiceDate', 'Total'], orderBy: [desc('InvoiceDate')], limit: 1 } },
      }),
    sql: `select LastName, json_array(json_array(max(InvoiceDate), ${money('Total')})) nested
      from Customer join Invoice using (CustomerId) where Country = 'Brazil' group by CustomerId order by CustomerId`,
  },
  {
    text: 'How many tracks and artists does each playlist with tracks have, and how long is it?',
    ask: (query) =>
      query('PlaylistTrack', {
        groupBy: ['PlaylistId', 'playlist.Name'],
        aggregates: { artists: { countDistinct: 'track.album.ArtistId' }, ms: { sum: 'track.Milliseconds' }, ...count },
      }),
    sql: `select PlaylistId, p.Name, count(distinct ArtistId) artists, sum(Milliseconds) ms, count(*) n
      from PlaylistTrack join Playlist p using (PlaylistId) join Track using (TrackId) join Album using (AlbumId) group by 1 order by 1`,
  },
  {
    text: 'Which albums have tracks of more than one genre?',
    ask: (query) =>
      query('Track', {
        groupBy: ['album.Title'],
        aggregates: { genres: { countDistinct: 'GenreId' } },
        having: { genres: { gt: 1 } },
      }),
    sql: 'select Title, count(distinct GenreId) genres from Track join Album using (AlbumId) group by 1 having genres > 1 order by 1',
  },
  {
    text: 'Of which albums has every track been sold?',
    ask: (query) => query('Album', { where: { tracks: { none: { sales: { none: {} } } } }, select: ['Title'] }),
    sql: `select Title from Album join Track using (AlbumId) group by AlbumId
      having min(TrackId in (select TrackId from InvoiceLine)) order by AlbumId`,
  },
  {
    text: 'Which customers bought nothing in 2025, and who is their agent?',
    ask: (query) =>
      query('Customer', {
        where: { invoices: { none: { InvoiceDate: inYear(2025) } } },
        select: ['Email'],
        with: { agent: { select: ['Email', 'HireDate'] } },
      }),
    sql: `select c.Email, json_array(e.Email, HireDate) nested from Customer c join Employee e on EmployeeId = SupportRepId
      where CustomerId not in (select CustomerId from Invoice where InvoiceDate like '2025%') order by CustomerId`,
  },
  {
    text: 'Which five genres sold the most tracks in Germany and France in 2023?',
    ask: (query) =>
      query('InvoiceLine', {
        where: { 'invoice.customer.Country': { in: ['Germany', 'France'] }, 'invoice.InvoiceDate': inYear(2023) },
        groupBy: ['track.genre.Name'],
        aggregates: { n: { sum: 'Quantity' } },
        orderBy: [desc('n')],
        limit: 5,
      }),
    sql: `select g.Name, sum(Quantity) n from ${sold} join Genre g using (GenreId) join Invoice using (InvoiceId)
      join Customer using (CustomerId) where Country in ('Germany', 'France') and InvoiceDate like '2023%'
      group by 1 order by 2 desc, 1 desc limit 5`,
  },
  {
    text: 'What else did the buyers of Miles Davis buy, by artist?',
    ask(query) {
      const artist = 'track.album.artist.Name';
      return query('InvoiceLine', {
        where: {
          'invoice.customer.invoices': { some: { lines: { some: { [artist]: 'Miles Davis' } } } },
          [artist]: { ne: 'Miles Davis' },
        },
        groupBy: [artist],
        aggregates: { buyers: { countDistinct: 'invoice.CustomerId' } },
        orderBy: [desc('buyers')],
        limit: 10,
      });
    },
    sql: `with bought as (select CustomerId, r.Name from ${sold} join Album using (AlbumId) join Artist r using (ArtistId) join Invoice using (InvoiceId))
      select Name, count(distinct CustomerId) buyers from bought
      where Name <> 'Miles Davis' and CustomerId in (select CustomerId from bought where Name = 'Miles Davis')
      group by 1 order by 2 desc, 1 desc limit 10`,
  },
  {
    text: 'Which tracks are more than seven times as long as the average?',
    gap: 'a condition cannot use an aggregate of other rows',
    async ask(query) {
      const [{ mean }] = await query('Track', { aggregates: { mean: { avg: 'Milliseconds' } } });
      return query('Track', { where: { Milliseconds: { gt: 7 * mean } }, select: ['Name'] });
    },
    sql: 'select Name from Track where Milliseconds > 7 * (select avg(Milliseconds) from Track) order by TrackId',
  },
  {
    text: 'Which customers live in the same state as their agent?',
    gap: 'a condition cannot compare two columns, so the client filters',
    async ask(query) {
      const rows = await query('Customer', { select: ['Email', 'State', 'agent.State'] });
      return rows.filter((row) => row.State !== null && row.State === row['agent.State']);
    },
    sql: `select c.Email, c.State, e.State agent from Customer c join Employee e on EmployeeId = SupportRepId
      where c.State = e.State order by CustomerId`,
  },
  {
    text: 'Who spent the most in each country?',
    gap: 'groups cannot be ranked within other groups, so the client picks',
    async ask(query) {
      const rows = await query('Invoice', {
        groupBy: ['customer.Country', 'customer.Email'],
        aggregates: { spent: { sum: 'Total' } },
        orderBy: ['customer.Country', desc('spent')],
      });
      return rows.filter((row, i) => row['customer.Country'] !== rows[i - 1]?.['customer.Country']);
    },
    sql: `select Country, Email, ${money('spent')} spent from (
        select Country, Email, sum(Total) spent, row_number() over (partition by Country order by sum(Total) desc, Email desc) place
        from Invoice join Customer using (CustomerId) group by 1, 2)
      where place = 1 order by 1`,
  },
  {
    text: 'How many tracks does each playlist have, including the empty ones?',
    gap: '`with` cannot count, so the client joins',
    async ask(query) {
      const counts = await query('PlaylistTrack', { groupBy: ['PlaylistId'], aggregates: count });
      const playlists = await query('Playlist', {});
      return playlists.map((row) => ({ ...row, n: counts.find((each) => each.PlaylistId === row.PlaylistId)?.n ?? 0 }));
    },
    sql: 'select PlaylistId, Name, count(TrackId) n from Playlist left join PlaylistTrack using (PlaylistId) group by 1 order by 1',
  },
];
