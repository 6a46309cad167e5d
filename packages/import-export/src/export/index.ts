export { type ExportFlags, exportTables } from './export-tables.ts';
export { writeQueryCsv } from './query-csv.ts';
export { type ExportProgress, fileSink, type Output, streamSink } from './sink.ts';
